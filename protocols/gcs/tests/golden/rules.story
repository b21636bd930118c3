# CORS and lifecycle rules, which S3 shares, and lists with a pattern.

> POST /storage/v1/b
  {"name": "shop", "cors": [{"origin": ["https://*.example"], "method": ["GET"], "responseHeader": ["etag"], "maxAgeSeconds": 60}],
  "iamConfiguration": {"publicAccessPrevention": "enforced"}, "lifecycle": {"rule": [
  {"action": {"type": "Delete"}, "condition": {"age": 30, "matchesPrefix": ["logs/", "tmp/"]}},
  {"action": {"type": "Delete"}, "condition": {"numNewerVersions": 3}},
  {"action": {"type": "AbortIncompleteMultipartUpload"}, "condition": {"age": 1}}]}}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="1" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   cors[]: maxAgeSeconds=60 method=[GET] origin=[https://*.example] responseHeader=[etag]
<   iamConfiguration: publicAccessPrevention=enforced
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   lifecycle:
<     rule[]:
<       action: type=Delete
<       condition: age=30 matchesPrefix=[logs/ tmp/]
<     rule[]:
<       action: type=Delete
<       condition: numNewerVersions=3
<     rule[]:
<       action: type=AbortIncompleteMultipartUpload
<       condition: age=1
<   versioning: enabled=false
> GET /shop?cors
< status=200 content-type=application/xml
< CORSConfiguration: CORSRule: AllowedOrigin=https://*.example AllowedMethod=GET AllowedHeader=etag ExposeHeader=etag MaxAgeSeconds=60
> GET /shop?lifecycle
< status=200 content-type=application/xml
< LifecycleConfiguration:
<   Rule: ID=rule-1 Status=Enabled
<     Filter: Prefix=logs/
<     Expiration: Days=30
<     NoncurrentVersionExpiration: NoncurrentDays=30
<   Rule: ID=rule-2 Status=Enabled
<     Filter: Prefix=tmp/
<     Expiration: Days=30
<     NoncurrentVersionExpiration: NoncurrentDays=30
<   Rule: ID=rule-3 Status=Enabled
<     Filter: Prefix=""
<     NoncurrentVersionExpiration: NoncurrentDays=1 NewerNoncurrentVersions=2
<   Rule: ID=rule-4 Status=Enabled
<     Filter: Prefix=""
<     AbortIncompleteMultipartUpload: DaysAfterInitiation=1
> GET /shop?publicAccessBlock
< status=200 content-type=application/xml
< PublicAccessBlockConfiguration: BlockPublicAcls=true IgnorePublicAcls=true BlockPublicPolicy=true RestrictPublicBuckets=true

# A page may use the objects as far as the rule allows it, and never the settings.
> OPTIONS /storage/v1/b/shop/o
  origin: https://www.example
  access-control-request-method: GET
  access-control-request-headers: authorization
< status=200 access-control-allow-headers=authorization access-control-allow-methods=GET access-control-allow-origin=*
< content-length=0
< access-control-expose-headers="content-range, etag, location, range, x-goog-generation, x-goog-hash, x-guploader-uploadid"
< vary="Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
> GET /storage/v1/b/shop/o
  origin: https://www.example
< status=200 access-control-allow-methods=GET access-control-allow-origin=*
< content-type="application/json; charset=UTF-8"
< access-control-expose-headers="content-range, etag, location, range, x-goog-generation, x-goog-hash, x-guploader-uploadid"
< vary="Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
< json: kind=storage#objects
> GET /storage/v1/b/shop/o
  origin: https://evil.test
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=forbidden
<       message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
<     message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
> POST /storage/v1/b/shop/o/a
  origin: https://www.example
  x-http-method-override: DELETE
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=forbidden
<       message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
<     message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
> GET /storage/v1/b/shop
  origin: https://www.example
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=forbidden
<       message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
<     message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
> POST /upload/storage/v1/b/shop/o?uploadType=resumable&name=a
  origin: https://www.example
< status=403 content-type="application/json; charset=UTF-8"
< json:
<   error: code=403
<     errors[]: domain=global reason=forbidden
<       message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."
<     message="Without a token, a page of another website may use only the objects of a bucket that has a CORS rule for it."

# A rule of S3 with a tag shows a condition that cannot be sent back, because without the tag it would delete more.
> PUT /shop?lifecycle
  <L><Rule><Status>Enabled</Status><Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter><Expiration><Days>2</Days></Expiration></Rule></L>
< status=200 content-length=0 x-amz-transition-default-minimum-object-size=all_storage_classes_128K
> PATCH /storage/v1/b/shop
  {"cors": [], "iamConfiguration": {"publicAccessPrevention": "inherited"}}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="2" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   lifecycle:
<     rule[]:
<       action: type=Delete
<       condition: age=2 isLive=true matchesStorageClass=[CONDITION_OF_S3]
<   versioning: enabled=false
> PATCH /storage/v1/b/shop
  {"lifecycle": {"rule": [{"action": {"type": "Delete"}, "condition": {"age": 2, "matchesStorageClass": ["CONDITION_OF_S3"]}}]}}
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=notImplemented
<       message="Holdfast does not support the condition matchesStorageClass in a lifecycle rule."
<     message="Holdfast does not support the condition matchesStorageClass in a lifecycle rule."
> PATCH /storage/v1/b/shop
  {"lifecycle": {"rule": [{"action": {"type": "Delete"}, "condition": {"matchesPrefix": ["a"]}}]}}
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="A lifecycle rule needs an age, or only conditions for noncurrent versions."
<     message="A lifecycle rule needs an age, or only conditions for noncurrent versions."
> PATCH /storage/v1/b/shop
  {"lifecycle": {"rule": [{"action": {"type": "SetStorageClass"}, "condition": {"age": 2}}]}}
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=notImplemented
<       message="Holdfast does not support the action \"SetStorageClass\" in a lifecycle rule."
<     message="Holdfast does not support the action \"SetStorageClass\" in a lifecycle rule."

# A page without a match still has the token of the next one.
> PUT /shop/a/1.txt
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0
> PUT /shop/a/b/2.png
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0
> PUT /shop/c.png
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=AAAAAA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=<number> x-goog-hash=crc32c=AAAAAA== x-goog-hash=md5=1B2M2Y8AsgTpgAmY7PhCfg==
< x-goog-metageneration=1 x-goog-stored-content-length=0
> GET /storage/v1/b/shop/o?matchGlob=**/*.png&maxResults=1
= $token=nextPageToken
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects nextPageToken=$token
> GET /storage/v1/b/shop/o?matchGlob=**/*.png&maxResults=1&pageToken=$token
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects nextPageToken=MTcwMDAwMDAwNTkwMjAwMC9hL2IvMi5wbmc
<   items[]: bucket=shop contentType=application/octet-stream crc32c=AAAAAA== etag=<text> generation=<text> id=<text>
<     kind=storage#object md5Hash=1B2M2Y8AsgTpgAmY7PhCfg== mediaLink=<text> metageneration="1" name=a/b/2.png
<     selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2Fb%2F2.png size="0" storageClass=STANDARD timeCreated=<time>
<     updated=<time>
> GET /storage/v1/b/shop/o?matchGlob=*/&delimiter=/
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects prefixes=[a/]
> GET /storage/v1/b/shop/o?matchGlob=[a
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="The value of matchGlob is no valid pattern of at most 1024 bytes."
<     message="The value of matchGlob is no valid pattern of at most 1024 bytes."
