/**
 * Looks up MongoDB Community downloads. It runs in a worker thread because the library cannot be cancelled and keeps the
 * whole release list in memory.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { getDownloadURL } from 'mongodb-download-url';

const { versions, ...options } = workerData as {
  versions: readonly string[];
  cachePath: string;
  versionListUrl?: string;
};
const found: { version: string; url: string }[] = [];
for (const wanted of versions) {
  try {
    const { version, url } = await getDownloadURL({ ...options, version: wanted, cacheTimeMs: 3_600_000 });
    found.push({ version, url });
  } catch (error) {
    // The library reports a series without an archive for this system as an invalid version.
    if (!/^(Could not find|Invalid Version)/.test((error as Error).message))
      throw new Error((error as Error).message);
  }
}
parentPort?.postMessage(found);
