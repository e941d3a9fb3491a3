/**
 * Looks up MongoDB Community downloads. It runs in a worker thread because the library cannot be cancelled and keeps the
 * whole release list in memory.
 */

import http from 'node:http';
import https from 'node:https';
import { parentPort, workerData } from 'node:worker_threads';
import { getDownloadURL } from 'mongodb-download-url';
import { agentProxy } from '../net/proxy.ts';

const { versions, targets, ...options } = workerData as {
  versions: readonly string[];
  targets: readonly string[];
  cachePath: string;
  versionListUrl?: string;
};

// Both settings are local to this thread. With DISTRO_ID, the library adds no guesses of its own to a target.
process.env['DISTRO_ID'] = 'none';
const proxy = agentProxy(new URL(options.versionListUrl ?? 'https://downloads.mongodb.org'));
http.globalAgent = new http.Agent(proxy);
https.globalAgent = new https.Agent(proxy);

async function find(wanted: string): Promise<readonly { version: string; url: string }[]> {
  for (const distro of targets) {
    try {
      const { version, url } = await getDownloadURL({
        ...options,
        distro,
        version: wanted,
        cacheTimeMs: 3_600_000,
      });
      return [{ version, url }];
    } catch (error) {
      if (!(error as Error).message.startsWith('Could not find')) throw new Error((error as Error).message);
    }
  }
  return [];
}

const found: { version: string; url: string }[] = [];
for (const wanted of versions) found.push(...(await find(wanted)));
parentPort?.postMessage(found);
