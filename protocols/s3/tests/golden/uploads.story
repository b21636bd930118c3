# Checksums, the encodings of a body, and uploads that are refused.

> PUT /shop
< status=200 content-length=0 location=/shop
> PUT /shop/a
  content-md5: XUFAKrxLKna5cZ2REBfFkg==
  x-amz-checksum-crc32: NhCmhg==
  hello
< status=200 content-length=0 etag="5d41402abc4b2a76b9719d911017c592" x-amz-checksum-crc32=NhCmhg==
< x-amz-checksum-type=FULL_OBJECT
# The hash of the signature is also the checksum.
> PUT /shop/a
  x-amz-content-sha256: 80f5495226473b1b53657205e8fa14ab41bd12161cb002140ce2f4b7ad8cd80f
  x-amz-checksum-sha256: LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE=
  $(100 ab)
< status=400 content-type=application/xml
< Error: Code=BadDigest BucketName=shop
<   Message="The SHA256 you specified did not match the calculated checksum."
> PUT /shop/signed
  x-amz-content-sha256: 80f5495226473b1b53657205e8fa14ab41bd12161cb002140ce2f4b7ad8cd80f
  x-amz-checksum-sha256: gPVJUiZHOxtTZXIF6PoUq0G9EhYcsAIUDOL0t62M2A8=
  $(100 ab)
< status=200 content-length=0 etag="50a69e1b1fcea9d895ad2d9e3a7b203c"
< x-amz-checksum-sha256=gPVJUiZHOxtTZXIF6PoUq0G9EhYcsAIUDOL0t62M2A8= x-amz-checksum-type=FULL_OBJECT
> DELETE /shop/signed
< status=204
> PUT /shop/chunked
  content-encoding: aws-chunked
  x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER
  x-amz-trailer: x-amz-checksum-crc32
  x-amz-decoded-content-length: 5
  2\nhe\n3\nllo\n0\nx-amz-checksum-crc32:NhCmhg==\n\n
< status=403 content-type=application/xml
< Error: Code=InvalidChunkSizeError BucketName=shop
<   Message="Only the last chunk may have less than 8192 bytes."
> PUT /shop/chunked
  content-encoding: aws-chunked
  x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER
  x-amz-trailer: x-amz-checksum-crc32
  x-amz-decoded-content-length: 5
  5\nhello\n0\nx-amz-checksum-crc32:NhCmhg==\n\n
< status=200 content-length=0 etag="5d41402abc4b2a76b9719d911017c592" x-amz-checksum-crc32=NhCmhg==
< x-amz-checksum-type=FULL_OBJECT
> POST /shop
  content-type: multipart/form-data; boundary=B
  --B\nContent-Disposition: form-data; name="key"\n\nforms/${filename}\n
  --B\nContent-Disposition: form-data; name="success_action_status"\n\n201\n
  --B\nContent-Disposition: form-data; name="file"; filename="a.txt"\n\nhello\n
  --B--\n
< status=201 content-type=application/xml etag="5d41402abc4b2a76b9719d911017c592"
< location=http://127.0.0.1:9000/shop/forms/a.txt x-amz-checksum-crc64nvme=M3eFcAZSQlc=
< x-amz-checksum-type=FULL_OBJECT
< PostResponse: Location=http://127.0.0.1:9000/shop/forms/a.txt Bucket=shop Key=forms/a.txt ETag="5d41402abc4b2a76b9719d911017c592"

# None of these requests changes the object.
> PUT /shop/a
  content-md5: XUFAKrxLKna5cZ2REBfFkg==
  other
< status=400 content-type=application/xml
< Error: Code=BadDigest BucketName=shop
<   Message="The Content-MD5 you specified did not match what we received."
> PUT /shop/a
  content-md5: short
< status=400 content-type=application/xml
< Error: Code=InvalidDigest BucketName=shop
<   Message="The Content-MD5 you specified was invalid."
> PUT /shop/a
  x-amz-checksum-crc32: NhCmhg==
  other
< status=400 content-type=application/xml
< Error: Code=BadDigest BucketName=shop
<   Message="The CRC32 you specified did not match the calculated checksum."
> PUT /shop/a
  x-amz-content-sha256: $(64 0)
< status=400 content-type=application/xml
< Error: Code=XAmzContentSHA256Mismatch BucketName=shop
<   Message="The provided 'x-amz-content-sha256' header does not match what was computed."
> PUT /shop/a
  content-encoding: aws-chunked
  x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER
  x-amz-trailer: x-amz-checksum-crc32
  x-amz-decoded-content-length: 9
  5\nhello\n0\nx-amz-checksum-crc32:NhCmhg==\n\n
< status=400 content-type=application/xml
< Error: Code=IncompleteBody BucketName=shop
<   Message="You did not provide the number of bytes specified by the Content-Length HTTP header."
> PUT /shop/a
  content-encoding: aws-chunked
  x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER
  x-amz-trailer: x-amz-checksum-crc32
  x-amz-decoded-content-length: 5
  5\nhello\n0\nnonsense\n\n
< status=400 content-type=application/xml
< Error: Code=MalformedTrailerError BucketName=shop
<   Message="The trailer of the body is not the one that the headers announce."
> PUT /shop/a
  transfer-encoding: chunked
  1\nx\n0\n\n
< status=411 content-type=application/xml
< Error: Code=MissingContentLength BucketName=shop
<   Message="You must provide the Content-Length HTTP header."
> PUT /shop/a
  content-length: 6000000000
< status=400 content-type=application/xml
< Error: Code=EntityTooLarge ProposedSize=6000000000 MaxSizeAllowed=5368709120
<   Message="Your proposed upload exceeds the maximum allowed size"
> PUT /shop/a
  content-length: 100
  the rest never arrives
< status=400 content-type=application/xml
< Error: Code=RequestTimeout BucketName=shop
<   Message="Your socket connection to the server was not read from or written to within the timeout period."
> PUT /shop/a
  x-amz-meta-long: $(9000 x)
< status=400 content-type=application/xml
< Error: Code=MetadataTooLarge BucketName=shop
<   Message="Your metadata headers exceed the maximum allowed metadata size"
> PUT /shop/a
  x-amz-storage-class: FROZEN
< status=400 content-type=application/xml
< Error: Code=InvalidStorageClass BucketName=shop
<   Message="Holdfast has only the storage classes STANDARD and REDUCED_REDUNDANCY."
> PUT /shop/%ff
< status=400 content-type=application/xml
< Error: Code=InvalidURI
<   Message="The URI is not valid UTF-8."
> POST /shop
  content-type: multipart/form-data; boundary=B
  no form
< status=400 content-type=application/xml
< Error: Code=MalformedPOSTRequest BucketName=shop
<   Message="The body of your POST request is not well-formed multipart/form-data."
> POST /shop
  content-type: multipart/form-data; boundary=B
  --B\nContent-Disposition: form-data; name="key"\n\n$(1025 k)\n
  --B\nContent-Disposition: form-data; name="file"\n\nhello\n
  --B--\n
< status=400 content-type=application/xml
< Error: Code=KeyTooLongError Size=1025 MaxSizeAllowed=1024
<   Message="Your key is too long"
> GET /shop/a
  x-amz-checksum-mode: ENABLED
< status=200 accept-ranges=bytes content-security-policy=sandbox content-type=binary/octet-stream
< etag="5d41402abc4b2a76b9719d911017c592" last-modified=<http-date> x-amz-checksum-crc32=NhCmhg==
< x-amz-checksum-type=FULL_OBJECT body=hello

! fill disk
> PUT /shop/a
  content-length: 1000000
< status=503 content-type=application/xml
< Error: Code=SlowDown BucketName=shop
<   Message="the disk of a node has no space for more objects"
