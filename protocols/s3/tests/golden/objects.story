# Writing, reading, copying and deleting objects.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/a
  content-type: text/plain
  cache-control: no-cache
  x-amz-meta-color: red
  x-amz-tagging: size=small
  hello world
< status=200 content-length=0 etag="5eb63bbbe01eeed093cb22bb8f5acdc3" x-amz-checksum-crc64nvme=jSnVw/bqjr4=
< x-amz-checksum-type=FULL_OBJECT
> GET /shop/a
< status=200 accept-ranges=bytes cache-control=no-cache content-security-policy=sandbox content-type=text/plain
< etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date> x-amz-meta-color=red x-amz-tagging-count=1
< body="hello world"
> HEAD /shop/a
< status=200 accept-ranges=bytes cache-control=no-cache content-length=11 content-security-policy=sandbox
< content-type=text/plain etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date> x-amz-meta-color=red
< x-amz-tagging-count=1
> GET /shop/a?response-content-type=text/csv
< status=200 accept-ranges=bytes cache-control=no-cache content-security-policy=sandbox content-type=text/csv
< etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date> x-amz-meta-color=red x-amz-tagging-count=1
< body="hello world"
> GET /shop/a?attributes
  x-amz-object-attributes: ETag,ObjectSize,StorageClass
< status=200 content-type=application/xml last-modified=<http-date>
< GetObjectAttributesResponse: ETag=5eb63bbbe01eeed093cb22bb8f5acdc3 StorageClass=STANDARD ObjectSize=11
> GET /shop/none
< status=404 content-type=application/xml
< Error: Code=NoSuchKey Key=none
<   Message="The specified key does not exist."
> HEAD /shop/none
< status=404 content-type=application/xml
> PUT /none/a
< status=404 content-type=application/xml
< Error: Code=NoSuchBucket BucketName=none
<   Message="The specified bucket does not exist"

# Ranges of an object that is too large to be inline.
> PUT /shop/large
  $(2000 0123456789)
< status=200 content-length=0 etag="70376bf81900acb0d6024ba993c29c7b" x-amz-checksum-crc64nvme=79JwQ69lS4c=
< x-amz-checksum-type=FULL_OBJECT
> GET /shop/large
  range: bytes=16382-16386
< status=206 accept-ranges=bytes content-range="bytes 16382-16386/20000" content-security-policy=sandbox
< content-type=binary/octet-stream etag="70376bf81900acb0d6024ba993c29c7b" last-modified=<http-date> body=23456
> GET /shop/large
  range: bytes=-3
< status=206 accept-ranges=bytes content-range="bytes 19997-19999/20000" content-security-policy=sandbox
< content-type=binary/octet-stream etag="70376bf81900acb0d6024ba993c29c7b" last-modified=<http-date> body=789
> GET /shop/large
  range: bytes=19998-30000
< status=206 accept-ranges=bytes content-range="bytes 19998-19999/20000" content-security-policy=sandbox
< content-type=binary/octet-stream etag="70376bf81900acb0d6024ba993c29c7b" last-modified=<http-date> body=89
> GET /shop/large
  range: bytes=20000-
< status=416 content-range="bytes */20000" content-type=application/xml
< Error: Code=InvalidRange RangeRequested=bytes=20000- ActualObjectSize=20000
<   Message="The requested range is not satisfiable"

# Conditions.
> GET /shop/a
  if-none-match: "5eb63bbbe01eeed093cb22bb8f5acdc3"
< status=304 cache-control=no-cache etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date>
> GET /shop/a
  if-match: "other"
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed Condition=If-Match
<   Message="At least one of the pre-conditions you specified did not hold"
> GET /shop/a
  if-unmodified-since: Sat, 01 Jan 2000 00:00:00 GMT
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed Condition=If-Unmodified-Since
<   Message="At least one of the pre-conditions you specified did not hold"
> PUT /shop/a
  if-none-match: *
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed Condition=If-None-Match
<   Message="At least one of the pre-conditions you specified did not hold"
> PUT /shop/a
  if-match: "other"
< status=412 content-type=application/xml
< Error: Code=PreconditionFailed Condition=If-Match
<   Message="At least one of the pre-conditions you specified did not hold"
> PUT /shop/none
  if-match: "other"
< status=404 content-type=application/xml
< Error: Code=NoSuchKey Key=none
<   Message="The specified key does not exist."
> PUT /shop/new
  if-none-match: *
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop/new
  if-match: "d41d8cd98f00b204e9800998ecf8427e"
  second
< status=200 content-length=0 etag="a9f0e61a137d86aa9db53465e0801612" x-amz-checksum-crc64nvme=CvnJ4fIWpz4=
< x-amz-checksum-type=FULL_OBJECT

# A copy keeps the metadata, unless the request replaces it.
> PUT /shop/copy
  x-amz-copy-source: /shop/a
< status=200 content-type=application/xml
< CopyObjectResult: LastModified=<time> ETag="5eb63bbbe01eeed093cb22bb8f5acdc3" ChecksumCRC64NVME=jSnVw/bqjr4= ChecksumType=FULL_OBJECT
> GET /shop/copy
< status=200 accept-ranges=bytes cache-control=no-cache content-security-policy=sandbox content-type=text/plain
< etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date> x-amz-meta-color=red x-amz-tagging-count=1
< body="hello world"
> PUT /shop/copy
  x-amz-copy-source: /shop/copy
< status=400 content-type=application/xml
< Error: Code=InvalidRequest BucketName=shop
<   Message="This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes."
> PUT /shop/copy
  x-amz-copy-source: /shop/copy
  x-amz-metadata-directive: REPLACE
  x-amz-meta-shape: round
< status=200 content-type=application/xml
< CopyObjectResult: LastModified=<time> ETag="5eb63bbbe01eeed093cb22bb8f5acdc3" ChecksumCRC64NVME=jSnVw/bqjr4= ChecksumType=FULL_OBJECT
> HEAD /shop/copy
< status=200 accept-ranges=bytes content-length=11 content-security-policy=sandbox content-type=binary/octet-stream
< etag="5eb63bbbe01eeed093cb22bb8f5acdc3" last-modified=<http-date> x-amz-meta-shape=round x-amz-tagging-count=1
> PUT /shop/copy
  x-amz-copy-source: /shop/none
< status=404 content-type=application/xml
< Error: Code=NoSuchKey BucketName=shop Key=none
<   Message="The specified key does not exist."

# Tags.
> GET /shop/a?tagging
< status=200 content-type=application/xml
< Tagging: TagSet: Tag: Key=size Value=small
> PUT /shop/a?tagging
  <Tagging><TagSet><Tag><Key>k</Key><Value>1</Value></Tag><Tag><Key>k</Key><Value>2</Value></Tag></TagSet></Tagging>
< status=400 content-type=application/xml
< Error: Code=InvalidTag BucketName=shop
<   Message="Cannot provide multiple Tags with the same key"
> DELETE /shop/a?tagging
< status=204
> GET /shop/a?tagging
< status=200 content-type=application/xml
< Tagging: TagSet=""

# Deleting a missing key is no error.
> DELETE /shop/a
< status=204
> DELETE /shop/a
< status=204
> POST /shop?delete
  <Delete><Object><Key>copy</Key></Object><Object><Key>none</Key></Object></Delete>
< status=400 content-type=application/xml
< Error: Code=InvalidRequest BucketName=shop
<   Message="Content-MD5 or an x-amz-checksum- header is required for DeleteObjects."
> POST /shop?delete
  content-md5: UmnPNELYyL+vp/06a7J8kg==
  <Delete><Object><Key>copy</Key></Object><Object><Key>none</Key></Object></Delete>
< status=200 content-type=application/xml
< DeleteResult:
<   Deleted: Key=copy
<   Deleted: Key=none
> GET /shop/copy
< status=404 content-type=application/xml
< Error: Code=NoSuchKey Key=copy
<   Message="The specified key does not exist."
