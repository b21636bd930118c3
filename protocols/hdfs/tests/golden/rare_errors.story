# Errors that the other transcripts do not show.

# A path is not UTF-8.
> getFileInfo src=0x2fff
< status=1 exception=org.apache.hadoop.ipc.RpcServerException detail=4
< message="failed to decode Protobuf message: Text.text: invalid string value: data is not UTF-8 encoded"

# The protocol is unknown. Without arguments, a second line belongs to the header of the call.
> getServiceStatus
  protocol=org.example.Nonsense
< status=1 exception=org.apache.hadoop.ipc.RpcNoSuchProtocolException detail=3
< message="Unknown protocol: org.example.Nonsense"

# A change below a file is denied.
> create src=/rare/file
= $file=fileId
< status: fileType=2 path="" length=0 owner=ann group=supergroup modificationTime=<number> blockSize=134217728 fileId=$file
<   mode: bits=493
> setOwner src=/rare/file/below user=bob
< status=1 exception=org.apache.hadoop.security.AccessControlException detail=1
< message="An ancestor of /rare/file/below is not a directory"

# A read goes beyond the end of its block.
> addBlock src=/rare/file fileId=$file
= $located=block $block=b
< block: offset=0 corrupt=false
<   b: poolId=<text> blockId=<number> generationStamp=<number> numBytes=0
<   locs: id: ipAddr=127.0.0.1 xferPort=<number>
> writeBlock $located data=hello
< status=0
> complete src=/rare/file fileId=$file last={$block numBytes=5}
< result=true
> getBlockLocations src=/rare/file
= $located=blocks
< locations: fileLength=5 underConstruction=false isLastBlockComplete=true
<   blocks: offset=0 corrupt=false
<     b: poolId=<text> blockId=<number> generationStamp=<number> numBytes=5
<     locs: id: ipAddr=127.0.0.1 xferPort=<number>
<   lastBlock: offset=0 corrupt=false
<     b: poolId=<text> blockId=<number> generationStamp=<number> numBytes=5
<     locs: id: ipAddr=127.0.0.1 xferPort=<number>
> readBlock $located from=0 length=6
< status=1
< message="The block does not have the bytes 0..6"
