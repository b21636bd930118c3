# Objects, through the JSON API.

> POST /storage/v1/b
  {"name": "shop"}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="1" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   versioning: enabled=false
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a/1&ifGenerationMatch=0
  content-type: text/plain
  hello world
= $first=generation
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop contentType=text/plain crc32c=yZRlqg== etag=$first-1 generation="$first" id=shop/a/1/$first
<   kind=storage#object md5Hash=XrY7u+Ae7tCTyyK7j1rNww==
<   mediaLink=http://127.0.0.1:4443/download/storage/v1/b/shop/o/a%2F1?generation=$first&alt=media metageneration="1"
<   name=a/1 selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2F1 size="11" storageClass=STANDARD timeCreated=<time>
<   updated=<time>
> GET /download/storage/v1/b/shop/o/a%2F1?alt=media
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=text/plain etag=$first-1
< last-modified=<http-date> x-goog-generation=$first x-goog-hash=crc32c=yZRlqg==,md5=XrY7u+Ae7tCTyyK7j1rNww==
< x-goog-metageneration=1 x-goog-storage-class=STANDARD x-goog-stored-content-encoding=identity
< x-goog-stored-content-length=11 body="hello world"
> GET /storage/v1/b/shop/o/a%2F1?alt=media
  range: bytes=6-
< status=206 accept-ranges=bytes content-range="bytes 6-10/11" content-security-policy=sandbox content-type=text/plain
< etag=$first-1 last-modified=<http-date> x-goog-generation=$first
< x-goog-hash=crc32c=yZRlqg==,md5=XrY7u+Ae7tCTyyK7j1rNww== x-goog-metageneration=1 x-goog-storage-class=STANDARD
< x-goog-stored-content-encoding=identity x-goog-stored-content-length=11 body=world
> GET /storage/v1/b/shop/o/a%2F1?alt=media
  range: bytes=11-
< status=416 content-range="bytes */11" content-type="application/json; charset=UTF-8"
< json:
<   error: code=416
<     errors[]: domain=global reason=requestedRangeNotSatisfiable
<       message="Request range not satisfiable"
<     message="Request range not satisfiable"
> PATCH /storage/v1/b/shop/o/a%2F1?ifGenerationMatch=$first
  {"metadata": {"color": "red"}, "cacheControl": "no-cache"}
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop cacheControl=no-cache contentType=text/plain crc32c=yZRlqg== etag=$first-2 generation="$first"
<   id=shop/a/1/$first kind=storage#object md5Hash=XrY7u+Ae7tCTyyK7j1rNww==
<   mediaLink=http://127.0.0.1:4443/download/storage/v1/b/shop/o/a%2F1?generation=$first&alt=media metageneration="2"
<   name=a/1 selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2F1 size="11" storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   metadata: color=red
> GET /storage/v1/b/shop/o/none
< status=404 content-type="application/json; charset=UTF-8"
< json:
<   error: code=404
<     errors[]: domain=global reason=notFound
<       message="No such object: shop/none"
<     message="No such object: shop/none"
> DELETE /storage/v1/b/shop
< status=409 content-type="application/json; charset=UTF-8"
< json:
<   error: code=409
<     errors[]: domain=global reason=conflict
<       message="The bucket you tried to delete is not empty."
<     message="The bucket you tried to delete is not empty."

# Conditions.
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a/1&ifGenerationMatch=0
< status=412 content-type="application/json; charset=UTF-8"
< json:
<   error: code=412
<     errors[]: domain=global reason=conditionNotMet
<       message="At least one of the pre-conditions you specified did not hold."
<     message="At least one of the pre-conditions you specified did not hold."
> DELETE /storage/v1/b/shop/o/a%2F1?ifMetagenerationMatch=1
< status=412 content-type="application/json; charset=UTF-8"
< json:
<   error: code=412
<     errors[]: domain=global reason=conditionNotMet
<       message="At least one of the pre-conditions you specified did not hold."
<     message="At least one of the pre-conditions you specified did not hold."
> GET /storage/v1/b/shop/o/a%2F1?ifGenerationNotMatch=$first
< status=304
> GET /storage/v1/b/shop/o/a%2F1?ifGenerationMatch=new
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="Invalid value for ifGenerationMatch: new"
<     message="Invalid value for ifGenerationMatch: new"

# New objects from old ones. A composite object has no MD5.
> POST /storage/v1/b/shop/o/a%2F1/copyTo/b/shop/o/a%2F2
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop cacheControl=no-cache contentType=text/plain crc32c=yZRlqg== etag=<text> generation=<text> id=<text>
<   kind=storage#object md5Hash=XrY7u+Ae7tCTyyK7j1rNww== mediaLink=<text> metageneration="1" name=a/2
<   selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2F2 size="11" storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   metadata: color=red
> POST /storage/v1/b/shop/o/a%2F1/rewriteTo/b/shop/o/b
  {"contentType": "text/csv"}
< status=200 content-type="application/json; charset=UTF-8"
< json: done=true kind=storage#rewriteResponse objectSize="11" totalBytesRewritten="11"
<   resource: bucket=shop contentType=text/csv crc32c=yZRlqg== etag=<text> generation=<text> id=<text> kind=storage#object
<     md5Hash=XrY7u+Ae7tCTyyK7j1rNww== mediaLink=<text> metageneration="1" name=b
<     selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/b size="11" storageClass=STANDARD timeCreated=<time>
<     updated=<time>
> POST /storage/v1/b/shop/o/b/compose
  {"sourceObjects": [{"name": "a/1"}, {"name": "a/2"}], "destination": {"contentType": "text/plain"}}
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop componentCount=2 contentType=text/plain crc32c=8cD0uA== etag=<text> generation=<text> id=<text>
<   kind=storage#object mediaLink=<text> metageneration="1" name=b selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/b
<   size="22" storageClass=STANDARD timeCreated=<time> updated=<time>
> POST /storage/v1/b/shop/o/b/moveTo/o/c
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop componentCount=2 contentType=text/plain crc32c=8cD0uA== etag=<text> generation=<text> id=<text>
<   kind=storage#object mediaLink=<text> metageneration="1" name=c selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/c
<   size="22" storageClass=STANDARD timeCreated=<time> updated=<time>
> GET /storage/v1/b/shop/o/c?alt=media
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=text/plain etag=<text>
< last-modified=<http-date> x-goog-generation=<number> x-goog-hash=crc32c=8cD0uA== x-goog-metageneration=1
< x-goog-storage-class=STANDARD x-goog-stored-content-encoding=identity x-goog-stored-content-length=22
< body="hello worldhello world"

# Lists.
> GET /storage/v1/b/shop/o?delimiter=/&maxResults=1
= $token=nextPageToken
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects nextPageToken=$token prefixes=[a/]
> GET /storage/v1/b/shop/o?delimiter=/&pageToken=$token
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
<   items[]: bucket=shop componentCount=2 contentType=text/plain crc32c=8cD0uA== etag=<text> generation=<text> id=<text>
<     kind=storage#object mediaLink=<text> metageneration="1" name=c selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/c
<     size="22" storageClass=STANDARD timeCreated=<time> updated=<time>
> GET /storage/v1/b/shop/o?startOffset=a/2&endOffset=c
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
<   items[]: bucket=shop cacheControl=no-cache contentType=text/plain crc32c=yZRlqg== etag=<text> generation=<text> id=<text>
<     kind=storage#object md5Hash=XrY7u+Ae7tCTyyK7j1rNww== mediaLink=<text> metageneration="1" name=a/2
<     selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2F2 size="11" storageClass=STANDARD timeCreated=<time>
<     updated=<time>
<     metadata: color=red
> GET /storage/v1/b/shop/o?prefix=b
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects

# With versioning, a deleted generation stays until a request names it.
> PATCH /storage/v1/b/shop
  {"versioning": {"enabled": true}}
< status=200 content-type="application/json; charset=UTF-8"
< json: etag=<text> id=<text> kind=storage#bucket location=US locationType=region metageneration="2" name=shop
<   projectNumber="0" selfLink=http://127.0.0.1:4443/storage/v1/b/shop storageClass=STANDARD timeCreated=<time>
<   updated=<time>
<   iamConfiguration: publicAccessPrevention=inherited
<     bucketPolicyOnly: enabled=true
<     uniformBucketLevelAccess: enabled=true
<   versioning: enabled=true
> DELETE /storage/v1/b/shop/o/a%2F1
< status=204
> GET /storage/v1/b/shop/o?prefix=a/1
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
> GET /storage/v1/b/shop/o?prefix=a/1&versions=true
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
<   items[]: bucket=shop cacheControl=no-cache contentType=text/plain crc32c=yZRlqg== etag=$first-2 generation="$first"
<     id=shop/a/1/$first kind=storage#object md5Hash=XrY7u+Ae7tCTyyK7j1rNww==
<     mediaLink=http://127.0.0.1:4443/download/storage/v1/b/shop/o/a%2F1?generation=$first&alt=media metageneration="2"
<     name=a/1 selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a%2F1 size="11" storageClass=STANDARD timeCreated=<time>
<     timeDeleted=<time> updated=<time>
<     metadata: color=red
> DELETE /storage/v1/b/shop/o/a%2F1?generation=$first
< status=204
> GET /storage/v1/b/shop/o?prefix=a/1&versions=true
< status=200 content-type="application/json; charset=UTF-8"
< json: kind=storage#objects
