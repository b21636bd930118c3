# Multipart and resumable uploads, and batches.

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
> POST /upload/storage/v1/b/shop/o?uploadType=multipart
  content-type: multipart/related; boundary=B
  --B\nContent-Type: application/json\n\n{"name": "a", "md5Hash": "XUFAKrxLKna5cZ2REBfFkg=="}\n
  --B\nContent-Type: text/plain\n\nhello\n--B--
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop contentType=text/plain crc32c=mnG7TA== etag=<text> generation=<text> id=<text> kind=storage#object
<   md5Hash=XUFAKrxLKna5cZ2REBfFkg== mediaLink=<text> metageneration="1" name=a
<   selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/a size="5" storageClass=STANDARD timeCreated=<time>
<   updated=<time>
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a
  x-goog-hash: md5=XUFAKrxLKna5cZ2REBfFkg==
  other
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="Provided MD5 hash \"XUFAKrxLKna5cZ2REBfFkg==\" doesn't match calculated MD5 hash \"eV8yArF8trw9S3cdjGyerw==\"."
<     message="Provided MD5 hash \"XUFAKrxLKna5cZ2REBfFkg==\" doesn't match calculated MD5 hash \"eV8yArF8trw9S3cdjGyerw==\"."
> POST /upload/storage/v1/b/shop/o?uploadType=media
< status=400 content-type="application/json; charset=UTF-8"
< json:
<   error: code=400
<     errors[]: domain=global reason=invalid
<       message="The name of an object has 1 to 1,024 bytes and no line break, and is neither `.` nor `..`."
<     message="The name of an object has 1 to 1,024 bytes and no line break, and is neither `.` nor `..`."
> POST /upload/storage/v1/b/shop/o?uploadType=resumable
  {"name": "$(70000 a)"}
< status=413 content-type="application/json; charset=UTF-8"
< json:
<   error: code=413
<     errors[]: domain=global reason=uploadTooLarge
<       message="The body of this request may have at most 65536 bytes."
<     message="The body of this request may have at most 65536 bytes."
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a
  content-length: 100
  the rest never arrives
< status=408 content-type="application/json; charset=UTF-8"
< json:
<   error: code=408
<     errors[]: domain=global reason=uploadBrokenConnection
<       message="The client has stopped sending its body."
<     message="The client has stopped sending its body."

# A client asks how much has arrived, and continues there.
> POST /upload/storage/v1/b/shop/o?uploadType=resumable
  {"name": "b"}
= $session=location
< status=200 content-length=0 location=$session x-guploader-uploadid=<text>
> PUT $session
  content-range: bytes */*
< status=308 content-length=0
> PUT $session
  content-range: bytes 0-262143/*
  $(262144 a)
< status=308 content-length=0 range=bytes=0-262143
> PUT $session
  content-range: bytes */*
< status=308 content-length=0 range=bytes=0-262143
> PUT $session
  content-range: bytes 300000-300003/300004
  tail
< status=503 content-type="application/json; charset=UTF-8"
< json:
<   error: code=503
<     errors[]: domain=global reason=backendError
<       message="Invalid request. According to the Content-Range header, the upload offset is 300000 byte(s), which exceeds already uploaded size of 262144 byte(s)."
<     message="Invalid request. According to the Content-Range header, the upload offset is 300000 byte(s), which exceeds already uploaded size of 262144 byte(s)."
> PUT $session
  content-range: bytes 262144-262147/262148
  tail
< status=200 content-type="application/json; charset=UTF-8"
< json: bucket=shop contentType=application/octet-stream crc32c=ej7oHw== etag=<text> generation=<text> id=<text>
<   kind=storage#object md5Hash=0R0LboGr0ttFiarmHzGtHA== mediaLink=<text> metageneration="1" name=b
<   selfLink=http://127.0.0.1:4443/storage/v1/b/shop/o/b size="262148" storageClass=STANDARD timeCreated=<time>
<   updated=<time>
> GET /storage/v1/b/shop/o/b?alt=media
  range: bytes=-6
< status=206 accept-ranges=bytes content-range="bytes 262142-262147/262148" content-security-policy=sandbox
< content-type=application/octet-stream etag=<text> last-modified=<http-date> x-goog-generation=<number>
< x-goog-hash=crc32c=ej7oHw==,md5=0R0LboGr0ttFiarmHzGtHA== x-goog-metageneration=1 x-goog-storage-class=STANDARD
< x-goog-stored-content-encoding=identity x-goog-stored-content-length=262148 body=aatail

> POST /upload/storage/v1/b/shop/o?uploadType=resumable&name=c
= $cancelled=location
< status=200 content-length=0 location=$cancelled x-guploader-uploadid=<text>
> DELETE $cancelled
< status=499 content-type="application/json; charset=UTF-8"
< json:
<   error: code=499
<     errors[]: domain=global reason=clientClosedRequest
<       message="The upload was cancelled."
<     message="The upload was cancelled."
> PUT $cancelled
  hello
< status=404 content-type="application/json; charset=UTF-8"
< json:
<   error: code=404
<     errors[]: domain=global reason=notFound
<       message="No such object: shop/c"
<     message="No such object: shop/c"

> POST /batch/storage/v1
  content-type: multipart/mixed; boundary=B
  --B\nContent-Type: application/http\nContent-ID: <1>\n\nDELETE /storage/v1/b/shop/o/a HTTP/1.1\n\n\n
  --B\nContent-Type: application/http\nContent-ID: <2>\n\nDELETE /storage/v1/b/shop/o/a HTTP/1.1\n\n\n--B--
= $boundary=boundary
< status=200 boundary=$boundary content-type=multipart/mixed
< line: text=--$boundary
< line: text="Content-Type: application/http"
< line: text="Content-ID: <response-1>"
< line: text=""
< line: text="HTTP/1.1 204 No Content"
< line: text="Content-Type: application/json; charset=UTF-8"
< line: text="Content-Length: 0"
< line: text=""
< line: text=""
< line: text=--$boundary
< line: text="Content-Type: application/http"
< line: text="Content-ID: <response-2>"
< line: text=""
< line: text="HTTP/1.1 404 Not Found"
< line: text="Content-Type: application/json; charset=UTF-8"
< line: text="Content-Length: 143"
< line: text=""
< line: text="{\"error\":{\"code\":404,\"errors\":[{\"domain\":\"global\",\"message\":\"No such object: shop/a\",\"reason\":\"notFound\"}],\"message\":\"No such object: shop/a\"}}"
< line: text=--$boundary--

! fill disk
> POST /upload/storage/v1/b/shop/o?uploadType=media&name=a
  content-length: 1000000
< status=503 content-type="application/json; charset=UTF-8"
< json:
<   error: code=503
<     errors[]: domain=global reason=backendError
<       message="the disk of a node has no space for more objects"
<     message="the disk of a node has no space for more objects"
