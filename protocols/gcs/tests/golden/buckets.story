# Buckets, through the JSON API.

> GET /storage/v1/b?project=p
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#buckets
> POST /storage/v1/b?project=p
  {"name": "shop", "labels": {"team": "a", "stage": "test"}}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="1" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   labels: stage=test team=a
<   versioning: enabled=false
> PATCH /storage/v1/b/shop?ifMetagenerationMatch=1
  {"labels": {"stage": null}, "versioning": {"enabled": true}}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="2" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   labels: team=a
<   versioning: enabled=true
> GET /storage/v1/b?project=p
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#buckets
<   items[]: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="2" name=shop
<     projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<     updated=<time>
<     iamConfiguration: publicAccessPrevention=inherited
<       bucketPolicyOnly: enabled=true
<       uniformBucketLevelAccess: enabled=true
<     labels: team=a
<     versioning: enabled=true
> GET /storage/v1/b/shop/storageLayout
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop kind=storage#storageLayout location=US locationType=region
<   hierarchicalNamespace: enabled=false

> GET /storage/v1/b/shop?ifMetagenerationMatch=1
< status=412 content-type="application/json; charset=UTF-8"
< json:
<   error: code=412
<     errors[]: domain=global reason=conditionNotMet
<       message="At least one of the pre-conditions you specified did not hold."
<     message="At least one of the pre-conditions you specified did not hold."
> POST /storage/v1/b
  {"name": "shop"}
< status=409 content-type="application/json; charset=UTF-8"
< json:
<   error: code=409
<     errors[]: domain=global reason=conflict
<       message="A bucket with this name exists already."
<     message="A bucket with this name exists already."
> POST /storage/v1/b
  {"name": "No Bucket"}
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="Invalid bucket name: \"No Bucket\""
<     message="Invalid bucket name: \"No Bucket\""
> POST /storage/v1/b
  {"name":
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=parseError
<       message="Parse Error: EOF while parsing a value at line 1 column 8"
<     message="Parse Error: EOF while parsing a value at line 1 column 8"
> GET /storage/v1/b/shop/notificationConfigs
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=notImplemented
<       message="Holdfast does not support access logs, and notifications through this API; those of S3 apply to the same buckets."
<     message="Holdfast does not support access logs, and notifications through this API; those of S3 apply to the same buckets."
> GET /storage/v1/nonsense
< status=404 content-type="application/json; charset=UTF-8"
< json:
<   error: code=404 message="Not Found"
<     errors[]: domain=global message="Not Found" reason=notFound

> DELETE /storage/v1/b/shop
< status=204
> GET /storage/v1/b/shop
< status=404 content-type="application/json; charset=UTF-8"
< json:
<   error: code=404
<     errors[]: domain=global reason=notFound
<       message="The specified bucket does not exist."
<     message="The specified bucket does not exist."
