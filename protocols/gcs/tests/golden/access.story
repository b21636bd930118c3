# Bucket policies and public objects, through the XML API, which takes tokens. `objects/rules.py` tests each way to an object.

! user admin
! user ann
> PUT /shop
  authorization: Bearer the-secret-of-admin
  x-amz-object-ownership: ObjectWriter
< status=200 content-length=0 location=/shop

# Only the object that was made public is, and a missing one looks like a private one.
> PUT /shop/open
  authorization: Bearer the-secret-of-admin
  x-amz-acl: public-read
  hello
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=mnG7TA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=mnG7TA== x-goog-hash=md5=XUFAKrxLKna5cZ2REBfFkg==
< x-goog-metageneration=1 x-goog-stored-content-length=5
> PUT /shop/copy
  authorization: Bearer the-secret-of-admin
  x-amz-copy-source: shop/open
< status=200 content-type=application/xml x-goog-generation=<number> x-goog-hash=crc32c=mnG7TA==
< x-goog-hash=md5=XUFAKrxLKna5cZ2REBfFkg== x-goog-metageneration=1 x-goog-stored-content-length=5
< CopyObjectResult: LastModified=<time> ETag="5d41402abc4b2a76b9719d911017c592" ChecksumCRC32C=mnG7TA== ChecksumType=FULL_OBJECT
> GET /shop/open
< status=200 accept-ranges=bytes content-type=binary/octet-stream etag=<text> last-modified=<http-date> body=hello
> GET /storage/v1/b/shop/o/open?alt=media
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=application/octet-stream etag=<text>
< last-modified=<http-date> x-goog-generation=<number> x-goog-hash=crc32c=mnG7TA==,md5=XUFAKrxLKna5cZ2REBfFkg==
< x-goog-metageneration=1 x-goog-storage-class=STANDARD x-goog-stored-content-encoding=identity
< x-goog-stored-content-length=5 body=hello
> GET /shop/copy
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> GET /shop/missing
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> GET /storage/v1/b/shop/o/copy
< status=401 content-type="application/json; charset=UTF-8" www-authenticate="Bearer realm=\"holdfast\""
< json:
<   error: code=401
<     errors[]: domain=global reason=authError
<       message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
<     message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
> GET /shop/open?acl
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> GET /shop/open?acl
  authorization: Bearer the-secret-of-admin
< status=200 content-type=application/xml
< AccessControlPolicy:
<   Owner: ID=holdfast DisplayName=holdfast
<   AccessControlList:
<     Grant: Permission=FULL_CONTROL
<       Grantee: ID=holdfast DisplayName=holdfast
<     Grant: Permission=READ
<       Grantee: URI=http://acs.amazonaws.com/groups/global/AllUsers

# The setting IgnorePublicAcls closes it, and BlockPublicAcls refuses further ones.
> PUT /shop?publicAccessBlock
  authorization: Bearer the-secret-of-admin
  <B><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls></B>
< status=200 content-length=0
> GET /shop/open
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> PUT /shop/copy?acl
  authorization: Bearer the-secret-of-admin
  x-amz-acl: public-read
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="The setting BlockPublicAcls of the bucket shop denies public objects"
<   Details="The setting BlockPublicAcls of the bucket shop denies public objects"
> DELETE /shop?publicAccessBlock
  authorization: Bearer the-secret-of-admin
< status=204
> PUT /shop/open?acl
  authorization: Bearer the-secret-of-admin
  x-amz-acl: private
< status=200 content-length=0
> GET /shop/open
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"

# ann may write and change settings. She can neither read by making an object public, nor give what she lacks.
> PUT /shop?policy
  authorization: Bearer the-secret-of-admin
  {"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam:::user/bob"},"Action":"s3:Put*","Resource":"arn:aws:s3:::shop"}}
< status=400 content-type=application/xml
< Error: Code=MalformedPolicy BucketName=shop
<   Message="Invalid principal in policy: there is no user bob"
<   Details="Invalid principal in policy: there is no user bob"
> PUT /shop?policy
  authorization: Bearer the-secret-of-admin
  {"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam:::user/ann"},"Action":"s3:Put*",
  "Resource":["arn:aws:s3:::shop","arn:aws:s3:::shop/*"]}}
< status=204
> PUT /shop/copy?acl
  authorization: Bearer the-secret-of-ann
  x-amz-acl: public-read
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no SELECT permission on <objects shop/copy> or any of its parents"
<   Details="User ann has no SELECT permission on <objects shop/copy> or any of its parents"
> PUT /shop?policy
  authorization: Bearer the-secret-of-ann
  {"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shop/*"}}
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no SELECT permission on <objects shop/*> or any of its parents"
<   Details="User ann has no SELECT permission on <objects shop/*> or any of its parents"
> PUT /shop?notification
  authorization: Bearer the-secret-of-ann
  <N><QueueConfiguration><Queue>arn:aws:sqs:::secret</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></N>
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no MODIFY permission on <kafka topic/secret> or any of its parents"
<   Details="User ann has no MODIFY permission on <kafka topic/secret> or any of its parents"
> PUT /shop/own
  authorization: Bearer the-secret-of-ann
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0

# A new user with the same name gets nothing.
! drop ann
! user ann
> PUT /shop/own
  authorization: Bearer the-secret-of-ann
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no MODIFY permission on <objects shop/own> or any of its parents"
<   Details="User ann has no MODIFY permission on <objects shop/own> or any of its parents"

# Everybody may upload, and list one prefix. RestrictPublicBuckets ends that for clients without a login.
> PUT /shop?policy
  authorization: Bearer the-secret-of-admin
  {"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::shop/in/*"},
  {"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::shop","Condition":{"StringLike":{"s3:prefix":"out/*"}}}]}
< status=204
> PUT /shop/in/a
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0
> PUT /shop/out/a
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> GET /storage/v1/b/shop/o?prefix=out/
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
> GET /storage/v1/b/shop/o
< status=401 content-type="application/json; charset=UTF-8" www-authenticate="Bearer realm=\"holdfast\""
< json:
<   error: code=401
<     errors[]: domain=global reason=authError
<       message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
<     message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
> PUT /shop?publicAccessBlock
  authorization: Bearer the-secret-of-admin
  <B><RestrictPublicBuckets>true</RestrictPublicBuckets></B>
< status=200 content-length=0
> PUT /shop/in/a
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
<   Details="You have not logged in"
> PUT /shop/in/a
  authorization: Bearer the-secret-of-ann
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0
