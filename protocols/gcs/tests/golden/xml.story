# The XML API, most of which the service of S3 answers.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/a
  x-goog-meta-color: red
  x-goog-if-generation-match: 0
  hello
= $first=x-goog-generation
< status=200 content-length=0 etag=<text> x-amz-checksum-crc32c=mnG7TA== x-amz-checksum-type=FULL_OBJECT
< x-goog-generation=$first x-goog-hash=crc32c=mnG7TA== x-goog-hash=md5=XUFAKrxLKna5cZ2REBfFkg==
< x-goog-metageneration=1 x-goog-stored-content-length=5
> GET /shop/a
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=application/octet-stream etag=<text>
< last-modified=<http-date> x-goog-generation=$first x-goog-hash=crc32c=mnG7TA==
< x-goog-hash=md5=XUFAKrxLKna5cZ2REBfFkg== x-goog-meta-color=red x-goog-metageneration=1 x-goog-storage-class=STANDARD
< x-goog-stored-content-encoding=identity x-goog-stored-content-length=5 body=hello
> GET /shop
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 Marker="" Prefix="" IsTruncated=false
<   Contents: Key=a LastModified=<time> ETag="5d41402abc4b2a76b9719d911017c592" ChecksumAlgorithm=CRC32C ChecksumType=FULL_OBJECT
<     Size=5 StorageClass=STANDARD Generation=$first MetaGeneration=1
<     Owner: ID=holdfast DisplayName=holdfast
> PUT /shop/a
  x-goog-if-generation-match: 0
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed Condition=If-Match
<   Message="At least one of the pre-conditions you specified did not hold"
<   Details="At least one of the pre-conditions you specified did not hold"
> DELETE /shop
< status=409 content-type=application/xml
< Error: Code=BucketNotEmpty
<   Message="The bucket you tried to delete is not empty."
> DELETE /shop/a
  x-goog-if-generation-match: $first
< status=204
> GET /shop/a
< status=404 content-type=application/xml
< Error: Code=NoSuchKey
<   Message="No such object: shop/a"
> GET /none/a
< status=404 content-type=application/xml
< Error: Code=NoSuchBucket
<   Message="The specified bucket does not exist."
