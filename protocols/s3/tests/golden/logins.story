# Signatures and permissions. botocore has made the signatures, for the time at which each transcript begins.

! user admin
! user ann
! grant ann read data:objects:shop/a*
> PUT /shop
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=admin/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=33f31b55e8bf5c8bb2e89443564dda576b30cc59557562282ce575dc6913b249
< status=200 content-length=0 location=/shop
> PUT /shop/a
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: 2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824
  authorization: AWS4-HMAC-SHA256 Credential=admin/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=6e6a750831bfd52b28f041f9850332b220ad73dda7f19641aaa3200a1023a0d0
  hello
< status=200 content-length=0 etag="5d41402abc4b2a76b9719d911017c592" x-amz-checksum-crc64nvme=M3eFcAZSQlc=
< x-amz-checksum-type=FULL_OBJECT
> GET /shop/a?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=ann%2F20231114%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20231114T221320Z&X-Amz-Expires=600&X-Amz-SignedHeaders=host&X-Amz-Signature=4948b8a05d66a352c11118a38bace11491630de39ac1a857dd5c03ee8e424484
< status=200 accept-ranges=bytes content-type=binary/octet-stream etag="5d41402abc4b2a76b9719d911017c592"
< last-modified=<http-date> body=hello

# Requests without a permission.
> DELETE /shop/a
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=ann/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=c6c195bfba3a69e76fdd12197025824e6be3475acde19d59dd25bfe50818171f
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
> GET /shop/b
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=ann/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=be38ffb51632f2b9caee634df19d0c84dae8457feb1b5d22c259b14900fbd3c2
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no SELECT permission on <objects shop/b> or any of its parents"
> GET /shop/a
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"

# A wrong secret, an unknown key, a wrong clock, an expired URL, and malformed signatures.
> GET /shop/a
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=ann/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=95b89f2dce50c9a82a9cd7e70b72d73ec28c084870943698a0a2e7f9d3235625
< status=403 content-type=application/xml
< Error: Code=SignatureDoesNotMatch BucketName=shop
<   Message="The request signature we calculated does not match the signature you provided. Check your key and signing method."
> GET /shop/a
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=eve/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=a264a6787bf9922a552a47dcd203383fcb53f192209679bd4aeb13b4240ac8b6
< status=403 content-type=application/xml
< Error: Code=InvalidAccessKeyId BucketName=shop
<   Message="The AWS Access Key Id you provided does not exist in our records."
> GET /shop/a
  x-amz-date: 20231114T201320Z
  x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  authorization: AWS4-HMAC-SHA256 Credential=ann/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=d5d9fb1ce174d3bd36bdd5cf20565d700d63349eea1a5f434fee5e5f7f6f7c90
< status=403 content-type=application/xml
< Error: Code=RequestTimeTooSkewed RequestTime=20231114T201320Z ServerTime=<time>
<   Message="The difference between the request time and the current time is too large."
> GET /shop/a?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=ann%2F20231114%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20231114T201320Z&X-Amz-Expires=600&X-Amz-SignedHeaders=host&X-Amz-Signature=ecf7927d116613814717885220eb03123169f9383efbb6a9d441485213329209
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="Request has expired"
> GET /shop/a
  authorization: AWS4-HMAC-SHA256 Credential=ann
< status=400 content-type=application/xml
< Error: Code=AuthorizationHeaderMalformed BucketName=shop
<   Message="The authorization header is malformed."
> GET /shop/a?X-Amz-Algorithm=AWS4-HMAC-SHA256
< status=400 content-type=application/xml
< Error: Code=AuthorizationQueryParametersError BucketName=shop
<   Message="The parameter x-amz-Date is missing or not valid."

# A policy lets everybody read objects, but not list them.
> PUT /shop?policy
  x-amz-date: 20231114T221320Z
  x-amz-content-sha256: 54047ae45e8a8df6e6ad347863277526aae1dfdba560b8e10b7ce22cd925a0bd
  authorization: AWS4-HMAC-SHA256 Credential=admin/20231114/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=04576e36f862bc9db6985a87394a27bcddad9437f1866c2743fc5764c9beb88a
  {"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::shop/*"}]}
< status=204
> GET /shop/a
< status=200 accept-ranges=bytes content-type=binary/octet-stream etag="5d41402abc4b2a76b9719d911017c592"
< last-modified=<http-date> body=hello
> GET /shop
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="You have not logged in"
