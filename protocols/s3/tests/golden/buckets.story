# Buckets and their settings.

> GET /
< status=200 content-type=application/xml
< ListAllMyBucketsResult: Buckets=""
<   Owner: ID=holdfast DisplayName=holdfast
> PUT /shop
< status=200 content-length=0 location=/shop
> HEAD /shop
< status=200 content-type=application/xml x-amz-bucket-region=us-east-1
> GET /
< status=200 content-type=application/xml
< ListAllMyBucketsResult:
<   Owner: ID=holdfast DisplayName=holdfast
<   Buckets: Bucket: Name=shop CreationDate=<time>
> GET /shop?location
< status=200 content-type=application/xml LocationConstraint=""
> GET /shop?acl
< status=200 content-type=application/xml
< AccessControlPolicy:
<   Owner: ID=holdfast DisplayName=holdfast
<   AccessControlList:
<     Grant: Permission=FULL_CONTROL
<       Grantee: ID=holdfast DisplayName=holdfast
> PUT /shop
< status=200 content-length=0 location=/shop

# Bad names and methods.
> PUT /No_Bucket
< status=400 content-type=application/xml
< Error: Code=InvalidBucketName BucketName=No_Bucket
<   Message="The specified bucket is not valid."
> HEAD /none
< status=404 content-type=application/xml
> GET /none
< status=404 content-type=application/xml
< Error: Code=NoSuchBucket BucketName=none
<   Message="The specified bucket does not exist"
> PATCH /shop
< status=405 content-type=application/xml
< Error: Code=MethodNotAllowed Method=PATCH
<   Message="The specified method is not allowed against this resource."

# A setting that was never made has its own error.
> GET /shop?tagging
< status=404 content-type=application/xml
< Error: Code=NoSuchTagSet BucketName=shop
<   Message="The TagSet does not exist"
> GET /shop?cors
< status=404 content-type=application/xml
< Error: Code=NoSuchCORSConfiguration BucketName=shop
<   Message="The CORS configuration does not exist"
> GET /shop?lifecycle
< status=404 content-type=application/xml
< Error: Code=NoSuchLifecycleConfiguration BucketName=shop
<   Message="The lifecycle configuration does not exist"
> GET /shop?policy
< status=404 content-type=application/xml
< Error: Code=NoSuchBucketPolicy BucketName=shop
<   Message="The bucket policy does not exist"
> GET /shop?object-lock
< status=404 content-type=application/xml
< Error: Code=ObjectLockConfigurationNotFoundError BucketName=shop
<   Message="Object Lock configuration does not exist for this bucket"
> GET /shop?publicAccessBlock
< status=404 content-type=application/xml
< Error: Code=NoSuchPublicAccessBlockConfiguration BucketName=shop
<   Message="The publicAccessBlock configuration does not exist"
> GET /shop?website
< status=404 content-type=application/xml
< Error: Code=NoSuchWebsiteConfiguration BucketName=shop
<   Message="The website configuration does not exist"
> GET /shop?replication
< status=404 content-type=application/xml
< Error: Code=ReplicationConfigurationNotFoundError BucketName=shop
<   Message="The replication configuration does not exist"
> GET /shop?encryption
< status=404 content-type=application/xml
< Error: Code=ServerSideEncryptionConfigurationNotFoundError BucketName=shop
<   Message="The encryption configuration does not exist"

> PUT /shop?tagging
  <Tagging><TagSet><Tag><Key>team</Key><Value>a &amp; b</Value></Tag></TagSet></Tagging>
< status=204
> GET /shop?tagging
< status=200 content-type=application/xml
< Tagging:
<   TagSet:
<     Tag: Key=team
<       Value="a & b"
> DELETE /shop?tagging
< status=204
> PUT /shop?lifecycle
  <LifecycleConfiguration><Rule><ID>logs</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>
  <Expiration><Days>7</Days></Expiration></Rule></LifecycleConfiguration>
< status=200 content-length=0 x-amz-transition-default-minimum-object-size=all_storage_classes_128K
> GET /shop?lifecycle
< status=200 content-type=application/xml x-amz-transition-default-minimum-object-size=all_storage_classes_128K
< LifecycleConfiguration:
<   Rule: ID=logs Status=Enabled
<     Filter: Prefix=logs/
<     Expiration: Days=7

# A browser asks before it sends a request from another origin.
> PUT /shop?cors
  <CORSConfiguration><CORSRule><AllowedOrigin>https://shop.example</AllowedOrigin>
  <AllowedMethod>PUT</AllowedMethod><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule></CORSConfiguration>
< status=200 content-length=0
> OPTIONS /shop/a
  origin: https://shop.example
  access-control-request-method: PUT
< status=200 access-control-allow-credentials=true access-control-allow-methods=PUT
< access-control-allow-origin=https://shop.example access-control-max-age=60 content-length=0
< vary="Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
> OPTIONS /shop/a
  origin: https://shop.example
  access-control-request-method: DELETE
< status=403 content-type=application/xml
< Error: Code=AccessForbidden BucketName=shop
<   Message="CORSResponse: No CORS rule of this bucket allows this request."
> OPTIONS /shop/a
< status=400 content-type=application/xml
< Error: Code=BadRequest BucketName=shop
<   Message="Insufficient information. Origin and Access-Control-Request-Method are needed."

# Bad settings.
> PUT /shop?tagging
< status=400 content-type=application/xml
< Error: Code=MissingRequestBodyError BucketName=shop
<   Message="Request Body is empty"
> PUT /shop?tagging
  <Tagging><TagSet>
< status=400 content-type=application/xml
< Error: Code=MalformedXML BucketName=shop
<   Message="The XML you provided was not well-formed or did not validate against our published schema"
> PUT /shop?tagging
  content-length: 100000000
< status=400 content-type=application/xml
< Error: Code=MaxMessageLengthExceeded BucketName=shop
<   Message="Your request was too big."
> PUT /shop?policy
  {"Statement":
< status=400 content-type=application/xml
< Error: Code=MalformedPolicy BucketName=shop
<   Message="The policy is not valid, or not supported: EOF while parsing a value at line 1 column 13"
> PUT /shop?versioning
  <VersioningConfiguration></VersioningConfiguration>
< status=400 content-type=application/xml
< Error: Code=IllegalVersioningConfigurationException BucketName=shop
<   Message="The Versioning element must be specified"
> PUT /shop?acl
  x-amz-acl: public-read-write
< status=400 content-type=application/xml
< Error: Code=AccessControlListNotSupported BucketName=shop
<   Message="Holdfast supports only the ACLs private and, on objects, public-read. Use `holdfast grant`, or a bucket policy."
> GET /shop?inventory
< status=501 content-type=application/xml
< Error: Code=NotImplemented BucketName=shop
<   Message="Holdfast does not support GET with ?inventory."

# Only an empty bucket can be deleted.
> PUT /shop/a
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> DELETE /shop
< status=409 content-type=application/xml
< Error: Code=BucketNotEmpty BucketName=shop
<   Message="The bucket you tried to delete is not empty"
> DELETE /shop/a
< status=204
> DELETE /shop
< status=204
> DELETE /shop
< status=404 content-type=application/xml
< Error: Code=NoSuchBucket BucketName=shop
<   Message="The specified bucket does not exist"
