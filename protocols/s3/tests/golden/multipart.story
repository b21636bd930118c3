# Multipart uploads.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/source
  the tail
< status=200 content-length=0 etag="89afc5b231eb3bf386ffafd9ca840e73" x-amz-checksum-crc64nvme=ZupX9zCNS8c=
< x-amz-checksum-type=FULL_OBJECT
> POST /shop/a?uploads
  content-type: text/plain
= $upload=UploadId
< status=200 content-type=application/xml
< InitiateMultipartUploadResult: Bucket=shop Key=a UploadId=$upload
> PUT /shop/a?uploadId=$upload&partNumber=1
  $(5242880 a)
< status=200 content-length=0 etag="79b281060d337b9b2b84ccf390adcf74"
> PUT /shop/a?uploadId=$upload&partNumber=2
  x-amz-copy-source: /shop/source
  x-amz-copy-source-range: bytes=4-7
< status=200 content-type=application/xml
< CopyPartResult: LastModified=<time> ETag="7aea2552dfe7eb84b9443b6fc9ba6e01"
> PUT /shop/a?uploadId=$upload&partNumber=3
  tail
< status=200 content-length=0 etag="7aea2552dfe7eb84b9443b6fc9ba6e01"
> PUT /shop/a?uploadId=$upload&partNumber=10001
< status=400 content-type=application/xml
< Error: Code=InvalidArgument ArgumentName=partNumber ArgumentValue=10001
<   Message="Part number must be an integer between 1 and 10000, inclusive"
> GET /shop/a?uploadId=$upload&max-parts=2
< status=200 content-type=application/xml
< ListPartsResult: Bucket=shop Key=a UploadId=$upload StorageClass=STANDARD PartNumberMarker=0 NextPartNumberMarker=2 MaxParts=2
<   IsTruncated=true
<   Initiator: ID=holdfast DisplayName=holdfast
<   Owner: ID=holdfast DisplayName=holdfast
<   Part: PartNumber=1 LastModified=<time> ETag="79b281060d337b9b2b84ccf390adcf74" Size=5242880
<   Part: PartNumber=2 LastModified=<time> ETag="7aea2552dfe7eb84b9443b6fc9ba6e01" Size=4
> GET /shop?uploads
< status=200 content-type=application/xml
< ListMultipartUploadsResult: Bucket=shop MaxUploads=1000 KeyMarker="" UploadIdMarker="" NextKeyMarker=a NextUploadIdMarker=$upload Prefix=""
<   IsTruncated=false
<   Upload: Key=a UploadId=$upload Initiated=<time> StorageClass=STANDARD
<     Initiator: ID=holdfast DisplayName=holdfast
<     Owner: ID=holdfast DisplayName=holdfast
> HEAD /shop/a
< status=404 content-type=application/xml

# The parts must be in order and have their ETags. All but the last need 5 MiB.
> POST /shop/a?uploadId=$upload
  <CompleteMultipartUpload>
  <Part><PartNumber>2</PartNumber><ETag>7aea2552dfe7eb84b9443b6fc9ba6e01</ETag></Part>
  <Part><PartNumber>1</PartNumber><ETag>79b281060d337b9b2b84ccf390adcf74</ETag></Part></CompleteMultipartUpload>
< status=400 content-type=application/xml
< Error: Code=InvalidPartOrder BucketName=shop
<   Message="The list of parts was not in ascending order. Parts must be ordered by part number."
> POST /shop/a?uploadId=$upload
  <CompleteMultipartUpload>
  <Part><PartNumber>1</PartNumber><ETag>7aea2552dfe7eb84b9443b6fc9ba6e01</ETag></Part></CompleteMultipartUpload>
< status=400 content-type=application/xml
< Error: Code=InvalidPart PartNumber=1 ETag=7aea2552dfe7eb84b9443b6fc9ba6e01
<   Message="A part does not exist, or has another ETag or checksum."
> POST /shop/a?uploadId=$upload
  <CompleteMultipartUpload>
  <Part><PartNumber>2</PartNumber><ETag>7aea2552dfe7eb84b9443b6fc9ba6e01</ETag></Part>
  <Part><PartNumber>3</PartNumber><ETag>7aea2552dfe7eb84b9443b6fc9ba6e01</ETag></Part></CompleteMultipartUpload>
< status=400 content-type=application/xml
< Error: Code=EntityTooSmall ProposedSize=4 MinSizeAllowed=5242880 PartNumber=2
<   Message="Your proposed upload is smaller than the minimum allowed size"
> POST /shop/a?uploadId=$upload
  <CompleteMultipartUpload>
  <Part><PartNumber>1</PartNumber><ETag>79b281060d337b9b2b84ccf390adcf74</ETag></Part>
  <Part><PartNumber>2</PartNumber><ETag>7aea2552dfe7eb84b9443b6fc9ba6e01</ETag></Part></CompleteMultipartUpload>
< status=200 content-type=application/xml
< CompleteMultipartUploadResult: Location=http://127.0.0.1:9000/shop/a Bucket=shop Key=a ETag="30dcfd3901d1c613b7fb532281748544-2"
<   ChecksumCRC64NVME=b4bnuwQ4s4A= ChecksumType=FULL_OBJECT
> GET /shop/a
  range: bytes=5242878-
< status=206 accept-ranges=bytes content-range="bytes 5242878-5242883/5242884" content-security-policy=sandbox
< content-type=text/plain etag="30dcfd3901d1c613b7fb532281748544-2" last-modified=<http-date> body=aatail
> GET /shop/a?partNumber=2
< status=206 accept-ranges=bytes content-range="bytes 5242880-5242883/5242884" content-security-policy=sandbox
< content-type=text/plain etag="30dcfd3901d1c613b7fb532281748544-2" last-modified=<http-date> x-amz-mp-parts-count=2
< body=tail
> GET /shop/a?partNumber=3
< status=416 content-type=application/xml
< Error: Code=InvalidPartNumber PartNumberRequested=3 ActualPartCount=2
<   Message="The requested partnumber is not satisfiable"

> POST /shop/b?uploads
= $aborted=UploadId
< status=200 content-type=application/xml
< InitiateMultipartUploadResult: Bucket=shop Key=b UploadId=$aborted
> DELETE /shop/b?uploadId=$aborted
< status=204
> PUT /shop/b?uploadId=$aborted&partNumber=1
< status=404 content-type=application/xml
< Error: Code=NoSuchUpload BucketName=shop
<   Message="The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed."
> GET /shop?uploads
< status=200 content-type=application/xml
< ListMultipartUploadsResult: Bucket=shop MaxUploads=1000 KeyMarker="" UploadIdMarker="" NextKeyMarker="" NextUploadIdMarker="" Prefix=""
<   IsTruncated=false
