# Versions, delete markers and object locks.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/a
  before
< status=200 content-length=0 etag="2f44417567bc123bd7c60de8c2a2b444" x-amz-checksum-crc64nvme=uUPEL1Wab2c=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop?object-lock
  <ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>
< status=409 content-type=application/xml
< Error: Code=InvalidBucketState BucketName=shop
<   Message="Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"
> PUT /shop?versioning
  <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>
< status=200 content-length=0
> GET /shop?versioning
< status=200 content-type=application/xml
< VersioningConfiguration: Status=Enabled
> PUT /shop/a
  first
= $first=x-amz-version-id
< status=200 content-length=0 etag="8b04d5e3775d298e78455efc5ca404d5" x-amz-checksum-crc64nvme=wE1dmMvEEDE=
< x-amz-checksum-type=FULL_OBJECT x-amz-version-id=$first
> DELETE /shop/a
= $marker=x-amz-version-id
< status=204 x-amz-delete-marker=true x-amz-version-id=$marker
> GET /shop?versions
< status=200 content-type=application/xml
< ListVersionsResult: Name=shop MaxKeys=1000 KeyMarker="" VersionIdMarker="" Prefix="" IsTruncated=false
<   DeleteMarker: Key=a VersionId=$marker IsLatest=true LastModified=<time>
<     Owner: ID=holdfast DisplayName=holdfast
<   Version: Key=a VersionId=$first IsLatest=false LastModified=<time> ETag="8b04d5e3775d298e78455efc5ca404d5"
<     ChecksumAlgorithm=CRC64NVME ChecksumType=FULL_OBJECT Size=5 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast
<   Version: Key=a VersionId=null IsLatest=false LastModified=<time> ETag="2f44417567bc123bd7c60de8c2a2b444"
<     ChecksumAlgorithm=CRC64NVME ChecksumType=FULL_OBJECT Size=6 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast
> GET /shop/a
< status=404 content-type=application/xml x-amz-delete-marker=true x-amz-version-id=$marker
< Error: Code=NoSuchKey Key=a
<   Message="The specified key does not exist."
> GET /shop/a?versionId=null
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=binary/octet-stream
< etag="2f44417567bc123bd7c60de8c2a2b444" last-modified=<http-date> x-amz-version-id=null body=before
> GET /shop/a?versionId=$marker
< status=405 allow=DELETE content-type=application/xml last-modified=<http-date> x-amz-delete-marker=true
< x-amz-version-id=$marker
< Error: Code=MethodNotAllowed ResourceType=DeleteMarker
<   Message="The specified method is not allowed against this resource."
> DELETE /shop/a?versionId=$marker
< status=204 x-amz-delete-marker=true x-amz-version-id=$marker
> GET /shop/a
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=binary/octet-stream
< etag="8b04d5e3775d298e78455efc5ca404d5" last-modified=<http-date> x-amz-version-id=$first body=first
> GET /shop/a?versionId=$marker
< status=404 content-type=application/xml
< Error: Code=NoSuchVersion Key=a
<   Message="The specified version does not exist."
> GET /shop/a?versionId=nonsense
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=versionId ArgumentValue=nonsense
<   Message="Invalid version id specified"

# A retention in the mode GOVERNANCE can be bypassed, but a legal hold cannot.
> PUT /shop?object-lock
  <ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
  <Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>0</Days></DefaultRetention></Rule></ObjectLockConfiguration>
< status=400 content-type=application/xml
< Error: Code=InvalidRetentionPeriod BucketName=shop
<   Message="A default retention must last from one day to 100 years."
> PUT /shop?object-lock
  <ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>
< status=200 content-length=0
> GET /shop/a?retention
< status=404 content-type=application/xml
< Error: Code=NoSuchObjectLockConfiguration BucketName=shop
<   Message="The specified object does not have a ObjectLock configuration"
> PUT /shop/a?retention
  <Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2030-01-01T00:00:00Z</RetainUntilDate></Retention>
< status=200 content-length=0 x-amz-version-id=$first
> GET /shop/a?retention
< status=200 content-type=application/xml
< Retention: Mode=GOVERNANCE RetainUntilDate=2030-01-01T00:00:00.000Z
> DELETE /shop/a?versionId=$first
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="Access Denied because object protected by object lock."
> PUT /shop/a?legal-hold
  <LegalHold><Status>ON</Status></LegalHold>
< status=200 content-length=0 x-amz-version-id=$first
> GET /shop/a?legal-hold
< status=200 content-type=application/xml
< LegalHold: Status=ON
> DELETE /shop/a?versionId=$first
  x-amz-bypass-governance-retention: true
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="Access Denied because object protected by object lock."
> PUT /shop/a?legal-hold
  <LegalHold><Status>OFF</Status></LegalHold>
< status=200 content-length=0 x-amz-version-id=$first
> DELETE /shop/a?versionId=$first
  x-amz-bypass-governance-retention: true
< status=204 x-amz-version-id=$first

# A retention in the mode COMPLIANCE holds for everybody.
> PUT /shop/b
  x-amz-object-lock-mode: COMPLIANCE
  x-amz-object-lock-retain-until-date: 2030-01-01T00:00:00Z
< status=400 content-type=application/xml
< Error: Code=InvalidRequest BucketName=shop
<   Message="Content-MD5 or an x-amz-checksum- header is required for an upload with a lock."
> PUT /shop/b
  x-amz-object-lock-mode: COMPLIANCE
  x-amz-object-lock-retain-until-date: 2030-01-01T00:00:00Z
  content-md5: 1B2M2Y8AsgTpgAmY7PhCfg==
= $locked=x-amz-version-id
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT x-amz-version-id=$locked
> DELETE /shop/b?versionId=$locked
  x-amz-bypass-governance-retention: true
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="Access Denied because object protected by object lock."
