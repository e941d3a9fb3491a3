/** A proxy on loopback that answers for MongoDB's download site with archives of the installed builds. It forwards nothing. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { archiveTargets } from '../../src/install/distributions.ts';
import { checksumLine, releaseList } from './agent/site.ts';
import { makeTestCa } from './channel/pki.ts';
import { MONGODB_DIR } from './mongodb.ts';

const HOSTS = ['downloads.mongodb.org', 'fastdl.mongodb.org'];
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
  const names: string[] = [];
  for (const version of builds) {
    const [name, archive] = [
      `mongodb-linux-${os.machine()}-${target}-${version}.tgz`,
      await archiveOf(version),
    ];
    const checksum = checksumLine(name, archive);
    files.set(`/linux/${name}`, archive).set(`/linux/${name}.sha256`, checksum);
    names.push(name);
  }
  files.set('/current.json', releaseList(...names));

  const ca = await makeTestCa();
  const { keyPem: key, certificatePem: cert } = await ca.issue('mongodb.org', HOSTS);
  const caFile = path.join(directory, 'vendor-ca.pem');
  writeFileSync(caFile, ca.caPem);
  const site = https.createServer({ key, cert }, ({ url = '' }, response) =>
    response.writeHead(files.has(url) ? 200 : 404).end(files.get(url)),
  );
  const proxy = http.createServer().on('connect', ({ url }, socket) => {
    socket.on('error', () => {});
    if (!HOSTS.some((host) => url === `${host}:443`))
      return void socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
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
