/** A client's wait for the upload of a running database's latest writes, before it restores the latest data. */
import { MINUTE, type Millis, SECOND } from '../base/units.ts';
import type { Client, Reply } from './client.ts';

const ROUTE = 'POST namespaces/{ns}/backups/{name}/latest-writes';
type Upload = Reply<typeof ROUTE>;

/** How long one request waits for an upload. It is less than the clients' time limit for a request. */
export const UPLOAD_WAIT: Millis = 15 * SECOND;

/** Longer than a storage's request may stay without a byte, so that an upload is tried again. */
export const UPLOAD_IDLE_LIMIT: Millis = 2 * MINUTE;

const positionOf = (upload: Upload | undefined): string | undefined =>
  upload?.backup.status?.latest?.position;

/** Has the source upload its writes, and waits for as long as the backup's range grows. `done` is false if the upload has stalled. */
export async function waitForUpload(
  call: Client,
  params: { readonly ns: string; readonly name: string },
  onWaiting: (backup: Upload['backup']) => void,
): Promise<Upload> {
  let previous: Upload | undefined;
  for (let idle = 0; ;) {
    const upload: Upload = await call(ROUTE, { params, query: { until: previous?.until } });
    idle = positionOf(upload) === positionOf(previous) ? idle + UPLOAD_WAIT : 0;
    if (upload.done || idle >= UPLOAD_IDLE_LIMIT) return upload;
    onWaiting(upload.backup);
    previous = upload;
  }
}
