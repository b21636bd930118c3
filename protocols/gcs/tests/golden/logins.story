# Tokens and permissions.

! user admin
! user ann
! grant ann read data:objects:shop/*
> POST /storage/v1/b
  authorization: Bearer the-secret-of-admin
  {"name": "shop"}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="1" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   versioning: enabled=false
> GET /storage/v1/b/shop/o
  authorization: Bearer the-secret-of-ann
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a
  authorization: Bearer the-secret-of-ann
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=forbidden
<       message="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
<     message="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
> PUT /shop/a
  authorization: Bearer the-secret-of-ann
< status=403 content-type=application/xml
< Error: Code=AccessDenied BucketName=shop
<   Message="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
<   Details="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
> GET /storage/v1/b/shop/o
  authorization: Bearer the-secret-of-eve
< status=401 content-type="application/json; charset=UTF-8" www-authenticate="Bearer realm=\"holdfast\""
< json:
<   error: code=401
<     errors[]: domain=global reason=authError
<       message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
<     message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
> GET /storage/v1/b/shop/o
< status=401 content-type="application/json; charset=UTF-8" www-authenticate="Bearer realm=\"holdfast\""
< json:
<   error: code=401
<     errors[]: domain=global reason=authError
<       message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
<     message="Invalid Credentials. Send a token from `holdfast user token` as the access token."
