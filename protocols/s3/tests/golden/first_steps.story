# Requests with which applications and their set-up scripts begin.

> GET /minio/health/live
< status=200 content-length=0
> HEAD /minio/health/cluster
< status=200
> GET /minio/health/other
< status=404 content-type=application/xml
< Error: Code=NoSuchBucket BucketName=minio
<   Message="The specified bucket does not exist"
> PUT /shop
< status=200 content-length=0 location=/shop

# The class is stored, but a copy does not take it. Values outside ASCII come back as ASCII.
> PUT /shop/a
  x-amz-storage-class: REDUCED_REDUNDANCY
  x-amz-meta-name: Grüße
  content-disposition: attachment; filename="é.txt"
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> HEAD /shop/a
< status=200 accept-ranges=bytes content-disposition="attachment; filename=\"%C3%A9.txt\"" content-length=0
< content-security-policy=sandbox content-type=binary/octet-stream etag="d41d8cd98f00b204e9800998ecf8427e"
< last-modified=<http-date> x-amz-meta-name==?UTF-8?B?R3LDvMOfZQ==?= x-amz-storage-class=REDUCED_REDUNDANCY
> PUT /shop/b
  x-amz-copy-source: shop/a
< status=200 content-type=application/xml
< CopyObjectResult: LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumCRC64NVME=AAAAAAAAAAA= ChecksumType=FULL_OBJECT
> GET /shop
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 Marker="" Prefix="" IsTruncated=false
<   Contents: Key=a LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=REDUCED_REDUNDANCY
<     Owner: ID=holdfast DisplayName=holdfast
<   Contents: Key=b LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast

# A policy is refused whole.
> PUT /shop?policy
  {"Statement":{"Effect":"Deny","NotPrincipal":"*","Action":"s3:*","Resource":"arn:aws:s3:::shop"}}
< status=400 content-type=application/xml
< Error: Code=MalformedPolicy BucketName=shop
<   Message="The policy is not valid, or not supported: unknown field `NotPrincipal`, expected one of `Sid`, `Effect`, `Principal`, `Action`, `Resource`, `Condition` at line 1 column 44"
> PUT /shop?policy
  {"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shop"}}
< status=400 content-type=application/xml
< Error: Code=MalformedPolicy BucketName=shop
<   Message="Action does not apply to any resource(s) in statement 1"

# public-read changes nothing where the policy has made the key public.
> PUT /shop?policy
  {"Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::shop/t*"]},
  {"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::shop","Condition":{"StringEquals":{"s3:prefix":["t"]}}}]}
< status=204
> GET /shop?policyStatus
< status=200 content-type=application/xml
< PolicyStatus: IsPublic=true
> PUT /shop/t1
  x-amz-acl: public-read
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop/u1
  x-amz-acl: public-read
< status=400 content-type=application/xml
< Error: Code=AccessControlListNotSupported BucketName=shop
<   Message="The bucket does not allow ACLs. For public-read, set its object ownership to ObjectWriter, or use a bucket policy."

# A Deny holds without logins too, but the policy can still be removed.
> PUT /shop?policy
  {"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::shop","arn:aws:s3:::shop/*"],
  "Condition":{"Bool":{"aws:SecureTransport":"false"}}}}
< status=204
> GET /shop/a
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="The policy of the bucket shop denies s3:GetObject"
> GET /shop?location
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="The policy of the bucket shop denies s3:GetBucketLocation"
> GET /shop?cors
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="The policy of the bucket shop denies s3:GetBucketCORS"
> DELETE /shop?policy
< status=204

# A public access block.
> PUT /shop?publicAccessBlock
  <PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>
< status=200 content-length=0
> GET /shop?publicAccessBlock
< status=200 content-type=application/xml
< PublicAccessBlockConfiguration: BlockPublicAcls=false IgnorePublicAcls=false BlockPublicPolicy=true RestrictPublicBuckets=false
> PUT /shop?policy
  {"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shop/*"}}
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="The setting BlockPublicPolicy of the bucket shop denies a public policy"
> PUT /shop?policy
  {"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shop/*",
  "Condition":{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}}}
< status=204
> GET /shop?policyStatus
< status=200 content-type=application/xml
< PolicyStatus: IsPublic=false
> DELETE /shop?publicAccessBlock
< status=204
> GET /shop?publicAccessBlock
< status=404 content-type=application/xml
< Error: Code=NoSuchPublicAccessBlockConfiguration BucketName=shop
<   Message="The publicAccessBlock configuration does not exist"
> DELETE /shop?ownershipControls
< status=204
> GET /shop?ownershipControls
< status=404 content-type=application/xml
< Error: Code=OwnershipControlsNotFoundError BucketName=shop
<   Message="The ownershipControls configuration does not exist"

# Events that cannot be sent.
> PUT /shop?notification
  <N><QueueConfiguration><Queue>arn:minio:sqs::new:kafka</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></N>
< status=400 content-type=application/xml
< Error: Code=InvalidRequest BucketName=shop
<   Message="The topic new does not exist. Create it with a client of Kafka."
> PUT /shop?notification
  <N><QueueConfiguration><Queue>arn:minio:sqs::new:webhook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></N>
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=Queue ArgumentValue=arn:minio:sqs::new:webhook
<   Message="Name a topic of Kafka as arn:aws:sqs:REGION:ACCOUNT:TOPIC."
> PUT /shop?notification
  <N><TopicConfiguration><Topic>arn:aws:sns:::new</Topic><Event>s3:ObjectAccessed:*</Event></TopicConfiguration></N>
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=Event ArgumentValue=s3:ObjectAccessed:*
<   Message="The event is not supported. Holdfast has s3:ObjectCreated, s3:ObjectRemoved and s3:LifecycleExpiration."
> PUT /shop?notification
  <N><EventBridgeConfiguration/></N>
< status=501 content-type=application/xml
< Error: Code=NotImplemented BucketName=shop
<   Message="Holdfast does not support other destinations of events than a Queue or a Topic."
