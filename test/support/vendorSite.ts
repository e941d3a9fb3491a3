/** A proxy on loopback that answers for MongoDB's download site with archives of the installed builds. It forwards nothing. */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { archiveTargets } from '../../src/install/distributions.ts';
import { makeTestCa } from './channel/pki.ts';
import { MONGODB_DIR } from './mongodb.ts';

const HOST = 'downloads.mongodb.org';
const run = promisify(execFile);

export interface VendorSite {
  /** The variables that direct a process to the site. */
  readonly env: Readonly<Record<string, string>>;
  close(): void;
}

/** The programs, and the libraries that the build brings. */
export async function archiveOf(version: string): Promise<Buffer> {
  const programs = ['mongod', 'mongos'].map((name) => path.join(MONGODB_DIR, version, 'bin', name));
  const libraries = (await run('ldd', programs)).stdout.match(/(?<=\/bin\/\.\.\/lib\/)\S+/g) ?? [];
  const files = new Set([
    './bin/mongod',
    './bin/mongos',
    ...libraries.map((name) => `./lib/${path.basename(name)}`),
  ]);
  const options = { cwd: path.join(MONGODB_DIR, version), encoding: 'buffer', maxBuffer: 2 ** 30 } as const;
  return (await run('tar', ['-ch', '-I', 'gzip -1', ...files], options)).stdout;
}

export async function startVendorSite(directory: string, builds: readonly string[]): Promise<VendorSite> {
  const files = new Map<string, string | Buffer>();
  const [target] = archiveTargets(undefined).community;
  const versions: object[] = [];
  for (const version of builds) {
    const [name, archive] = [
      `mongodb-linux-${os.machine()}-${target}-${version}.tgz`,
      await archiveOf(version),
    ];
    files.set(`/${name}`, archive).set(`/${name}.sha256`, `${hash('sha256', archive)}  ${name}\n`);
    const download = {
      target,
      edition: 'targeted',
      arch: os.machine(),
      archive: { url: `https://${HOST}/${name}` },
    };
    versions.push({ version, production_release: true, lts_release: true, downloads: [download] });
  }
  files.set('/full.json', JSON.stringify({ versions }));

  const ca = await makeTestCa();
  const { keyPem: key, certificatePem: cert } = await ca.issue(HOST, [HOST]);
  const caFile = path.join(directory, 'vendor-ca.pem');
  writeFileSync(caFile, ca.caPem);
  const site = https.createServer({ key, cert }, ({ url = '' }, response) =>
    response.writeHead(files.has(url) ? 200 : 404).end(files.get(url)),
  );
  const proxy = http.createServer().on('connect', ({ url }, socket) => {
    socket.on('error', () => {});
    if (url !== `${HOST}:443`) return void socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    site.emit('connection', socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const { port } = proxy.address() as AddressInfo;
  return {
    env: { HTTPS_PROXY: `http://127.0.0.1:${port}`, NODE_EXTRA_CA_CERTS: caFile },
    close: () => void proxy.close(),
  };
}
