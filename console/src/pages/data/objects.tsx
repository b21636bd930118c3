// Uploads and downloads objects. The browser streams both, so an object may be larger than its memory.

import { useRef } from "preact/hooks";
import { post, upload } from "../../api";
import { visible } from "../../format";
import { useAction } from "../../requests";
import { FormButton } from "../../ui/dialog";
import { Failure } from "../../ui/status";
import { pathQuery } from "./page";

const objectUrl = (endpoint: string, bucket: string, key: string) =>
  `data/s3/${endpoint}?${pathQuery([bucket, key]).join("&")}`;

export function Upload({ bucket, folder, onDone }: { bucket: string; folder: string; onDone: () => void }) {
  const input = useRef<HTMLInputElement>(null);
  const send = async () => {
    for (const file of input.current!.files!) await upload(objectUrl("content", bucket, folder + file.name), file);
  };
  return (
    <FormButton label="Upload" kind="primary" submit={() => send().finally(onDone)}>
      <label>
        Files
        <input ref={input} type="file" multiple required />
      </label>
      <small>
        A file replaces the object with the same name in <code>{visible(`${bucket}/${folder}`)}</code>.
      </small>
    </FormButton>
  );
}

export function Download({ bucket, name }: { bucket: string; name: string }) {
  const { run, error } = useAction();
  // A link cannot carry the login's token in a header, so the node issues a ticket for one download.
  const download = async () => {
    const { ticket } = await post<{ ticket: string }>(objectUrl("tickets", bucket, name));
    Object.assign(document.createElement("a"), {
      href: `downloads/${ticket}`,
      download: name.split("/").at(-1),
    }).click();
  };
  return (
    <>
      <button onClick={() => run(download)}>Download</button>
      <Failure error={error} />
    </>
  );
}
