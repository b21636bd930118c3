//! Writes the results of methods as the JSON of WebHDFS.

use protocol_common::{HttpResponse, ResponseBody, ResponseHead};
use serde_json::{Value, json};

use crate::{
    messages::{Datanode, Flag, LocatedBlock, Status},
    methods::DIRECTORY,
};

pub(super) const CONTENT_TYPE: &str = "application/json";

pub(super) fn response(value: &Value) -> HttpResponse {
    text_response(value.to_string())
}

pub(super) fn flag(flag: Flag) -> HttpResponse {
    response(&json!({ "boolean": flag.value }))
}

pub(super) fn nothing((): ()) -> HttpResponse {
    HttpResponse::new(ResponseBody::empty())
}

pub(super) fn status(status: &Status) -> String {
    let value = json!({
        "accessTime": status.accessed_ms,
        "blockSize": status.block_bytes,
        "fileId": status.file_id,
        "group": status.group,
        "length": status.size,
        "modificationTime": status.modified_ms,
        "owner": status.owner,
        "pathSuffix": status.name,
        "permission": format!("{:o}", status.mode.bits),
        "replication": status.replication,
        "storagePolicy": 0,
        "type": if status.kind == DIRECTORY { "DIRECTORY" } else { "FILE" },
    });
    value.to_string()
}

/// Returns the members of an array of statuses. Text needs much less memory than values would.
pub(super) fn statuses(entries: &[Status]) -> String {
    entries.iter().map(status).collect::<Vec<_>>().join(",")
}

/// Returns an array with the text of each item.
pub(super) fn array<T>(items: &[T], describe: impl Fn(&T) -> Value) -> String {
    format!("[{}]", items.iter().map(|item| describe(item).to_string()).collect::<Vec<_>>().join(","))
}

pub(super) fn text_response(text: String) -> HttpResponse {
    HttpResponse::new(ResponseBody::full(text)).with_header("content-type", CONTENT_TYPE)
}

pub(super) fn block_location(located: &LocatedBlock) -> Value {
    let each = |describe: fn(&Datanode) -> String| located.nodes.iter().map(describe).collect::<Vec<_>>();
    json!({
        "offset": located.offset,
        "length": located.block.size,
        "corrupt": false,
        "hosts": each(|node| node.id.host_name.clone()),
        "names": each(|node| format!("{}:{}", node.id.address, node.id.transfer_port)),
        "topologyPaths": each(|node| format!("{}/{}:{}", node.rack, node.id.address, node.id.transfer_port)),
        "storageTypes": each(|_| "DISK".to_owned()),
        "cachedHosts": [],
    })
}

/// Describes a block for the clients before Hadoop 3.4. It has no token, because they read it through WebHDFS.
pub(super) fn located_block(LocatedBlock { block, offset, nodes, .. }: &LocatedBlock) -> Value {
    let describe = |Datanode { id, rack }: &Datanode| {
        json!({ "ipAddr": id.address, "hostName": id.host_name, "storageID": id.uuid, "xferPort": id.transfer_port,
                "infoPort": id.transfer_port, "ipcPort": id.ipc_port, "networkLocation": rack })
    };
    json!({
        "block": { "blockPoolId": block.pool, "blockId": block.id, "numBytes": block.size, "generationStamp": block.generation },
        "startOffset": offset,
        "isCorrupt": false,
        "locations": nodes.iter().map(describe).collect::<Vec<_>>(),
        "storageTypes": vec!["DISK"; nodes.len()],
        "cachedLocations": [],
    })
}
