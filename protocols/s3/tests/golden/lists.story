# Lists of objects, which are ordered by the bytes of their keys.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/b/2
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop/b/1
  one
< status=200 content-length=0 etag="f97c5d29941bfb1b2fdab0874906ab82" x-amz-checksum-crc64nvme=sUmeCqrLO7M=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop/b-1
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> PUT /shop/c%20%C3%A9
< status=200 content-length=0 etag="d41d8cd98f00b204e9800998ecf8427e" x-amz-checksum-crc64nvme=AAAAAAAAAAA=
< x-amz-checksum-type=FULL_OBJECT
> GET /shop?list-type=2
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=4 Prefix="" IsTruncated=false
<   Contents: Key=b-1 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<   Contents: Key=b/1 LastModified=<time> ETag="f97c5d29941bfb1b2fdab0874906ab82" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=3 StorageClass=STANDARD
<   Contents: Key=b/2 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<   Contents: Key="c é" LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
> GET /shop?list-type=2&delimiter=/
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=3 Prefix="" Delimiter=/ IsTruncated=false
<   Contents: Key=b-1 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<   Contents: Key="c é" LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<   CommonPrefixes: Prefix=b/
> GET /shop?list-type=2&prefix=b/&start-after=b/1&fetch-owner=true
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=1 StartAfter=b/1 Prefix=b/ IsTruncated=false
<   Contents: Key=b/2 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast
> GET /shop?list-type=2&prefix=c&encoding-type=url
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=1 Prefix=c EncodingType=url IsTruncated=false
<   Contents: Key=c%20%C3%A9 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
> GET /shop?list-type=2&prefix=none
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=0 Prefix=none IsTruncated=false

# A common prefix counts as one key of a page.
> GET /shop?list-type=2&delimiter=/&max-keys=2
= $token=NextContinuationToken
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=2 KeyCount=2 NextContinuationToken=$token Prefix="" Delimiter=/ IsTruncated=true
<   Contents: Key=b-1 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<   CommonPrefixes: Prefix=b/
> GET /shop?list-type=2&delimiter=/&continuation-token=$token
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 KeyCount=1 ContinuationToken=622f Prefix="" Delimiter=/ IsTruncated=false
<   Contents: Key="c é" LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
> GET /shop?delimiter=/&max-keys=2
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=2 Marker="" NextMarker=b/ Prefix="" Delimiter=/ IsTruncated=true
<   Contents: Key=b-1 LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast
<   CommonPrefixes: Prefix=b/
> GET /shop?delimiter=/&marker=b/
< status=200 content-type=application/xml
< ListBucketResult: Name=shop MaxKeys=1000 Marker=b/ Prefix="" Delimiter=/ IsTruncated=false
<   Contents: Key="c é" LastModified=<time> ETag="d41d8cd98f00b204e9800998ecf8427e" ChecksumAlgorithm=CRC64NVME
<     ChecksumType=FULL_OBJECT Size=0 StorageClass=STANDARD
<     Owner: ID=holdfast DisplayName=holdfast
> GET /shop?max-keys=many
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=max-keys ArgumentValue=many
<   Message="Provided max-keys not an integer or within integer range"
> GET /shop?list-type=2&continuation-token=%21
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=continuation-token ArgumentValue=!
<   Message="The continuation token provided is incorrect"
