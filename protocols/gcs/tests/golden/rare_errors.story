# Errors that the other transcripts do not show.

! user admin
> PUT /shop
  authorization: Bearer the-secret-of-admin
  x-amz-bucket-object-lock-enabled: true
< status=200 content-length=0 location=/shop
> PUT /shop/a
  authorization: Bearer the-secret-of-admin
  x-amz-object-lock-legal-hold: ON
  hello
= $held=x-goog-generation
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=mnG7TA== x-amz-checksum-type=FULL_OBJECT
< x-amz-version-id=<text> x-goog-generation=$held x-goog-hash=crc32c=mnG7TA== x-goog-hash=md5=XUFAKrxLKna5cZ2REBfFkg==
< x-goog-metageneration=1 x-goog-stored-content-length=5

# An object lock of S3 binds both APIs.
> DELETE /storage/v1/b/shop/o/a?generation=$held
  authorization: Bearer the-secret-of-admin
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=retentionPolicyNotMet
<       message="An object lock of S3 protects this object."
<     message="An object lock of S3 protects this object."
> DELETE /shop/a?generation=$held
  authorization: Bearer the-secret-of-admin
< status=403 content-type=application/xml
< Error: Code=AccessDenied
<   Message="An object lock of S3 protects this object."

# A wrong token in the XML API. The code of S3 answers the upload.
> GET /shop/a
  authorization: Bearer the-secret-of-eve
< status=401 content-type=application/xml www-authenticate="Bearer realm=\"holdfast\""
< Error: Code=AuthenticationRequired
<   Message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
> PUT /shop/a
  authorization: Bearer the-secret-of-eve
< status=401 content-type=application/xml
< Error: Code=AuthenticationRequired BucketName=shop
<   Message="Send a token from `holdfast user token` as the access token."
<   Details="Send a token from `holdfast user token` as the access token."

# Downloads that the XML API refuses.
> GET /shop/a?generation=new
  authorization: Bearer the-secret-of-admin
< status=400 content-type=application/xml
< Error: Code=InvalidArgument
<   Message="Invalid value for generation: new"
> GET /shop/a
  authorization: Bearer the-secret-of-admin
  x-goog-encryption-algorithm: AES256
< status=400 content-type=application/xml
< Error: Code=NotImplemented
<   Message="Holdfast does not support the header x-goog-encryption-algorithm in this request."
> GET /shop/a
  authorization: Bearer the-secret-of-admin
  x-goog-if-metageneration-match: 7
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed
<   Message="At least one of the pre-conditions you specified did not hold."
> GET /shop/a
  authorization: Bearer the-secret-of-admin
  range: bytes=5-
< status=416 content-range="bytes */5" content-type=application/xml
< Error: Code=InvalidRange
<   Message="Request range not satisfiable"
