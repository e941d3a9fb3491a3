// @module-tag changes
/** Automatic patches in pods that install their binaries from a mirror. The tests build on each other. */
import { once } from 'node:events';
import { createReadStream, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PatchStatus } from '../../src/model/kinds/patches.ts';
import { ARCHITECTURE_ANNOTATION } from '../../src/operator/plan/architecture.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, type Resource } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { run } from '../support/kubernetes/tools.ts';
import { NODE_ADDRESS } from '../support/kubernetes/vault.ts';
import { MONGODB_6, MONGODB_6_EARLIER, MONGODB_DIR } from '../support/mongodb.ts';

const [OLD, NEW] = [MONGODB_6_EARLIER, MONGODB_6];

/** Writes an archive with the programs and libraries of a build, and returns its line for SHA256SUMS. */
async function pack(version: string, directory: string): Promise<string> {
  const build = realpathSync(path.join(MONGODB_DIR, version));
  const programs = ['mongod', 'mongos'].map((name) => path.join(build, 'bin', name));
  const libraries = (await run('ldd', programs)).match(/\/\S+(?= \(0x)/g) ?? [];
  const files = new Set([...programs, ...libraries].map((file) => path.relative(build, file)));
  const own = [...files].filter((file) => !file.startsWith('..'));
  const archive = path.join(directory, `mongodb-${version}.tar`);
  await run('tar', ['-chf', archive, '--hard-dereference', '--transform=s,^,mongodb/,', '-C', build, ...own]);
  return run('sha256sum', [archive]);
}

describe.runIf(ownCluster())('automatic patches', () => {
  let belay: Installation;
  let mirror: Server;
  let directory: string;

  beforeAll(async () => {
    directory = mkdtempSync(path.join(os.tmpdir(), 'belay-mirror-'));
    const sums = [await pack(OLD, directory), await pack(NEW, directory)];
    writeFileSync(path.join(directory, 'SHA256SUMS'), sums.join('\n'));
    mirror = createServer((request, response) =>
      createReadStream(path.join(directory, path.basename(request.url ?? '')))
        .on('error', () => response.writeHead(404).end())
        .pipe(response),
    ).listen(0, NODE_ADDRESS);
    await once(mirror, 'listening');
    belay = await Installation.create('patches');
  });
  afterAll(async () => {
    await belay?.remove();
    mirror?.close();
    rmSync(directory, { recursive: true });
  });

  async function untilPatch(state: PatchStatus['state'], version: string): Promise<Resource['status']> {
    const hasReached = async (): Promise<boolean> => {
      const patch = (await belay.get('mdb/orders')).status?.['patch'] as PatchStatus | undefined;
      return patch?.state === state && patch.version === version;
    };
    await until(`a patch that is ${state} on ${version}`, hasReached, 300_000).catch(async (error: Error) => {
      throw new Error(`${error.message}\n${await belay.diagnostics()}`);
    });
    return (await belay.phase('mdb/orders', 'Running')).status;
  }

  test('the pod installs the release and keeps running, and the resource keeps its version', async () => {
    const env = [
      { name: 'BELAY_INSTALL_SOURCES', value: 'mirror' },
      {
        name: 'BELAY_INSTALL_MIRROR',
        value: `http://${NODE_ADDRESS}:${(mirror.address() as AddressInfo).port}/`,
      },
    ];
    await belay.apply(
      mongodb('orders', {
        members: 1,
        version: OLD,
        maintenance: { interruption: 'Allowed', patches: 'Automatic' },
        podSpec: { podTemplate: { spec: { containers: [{ name: 'mongodb-enterprise-database', env }] } } },
      }),
    );
    await untilPatch('Waiting', OLD);
    const { uid } = (await belay.get('pod/orders-0')).metadata;
    await belay.patch('mdb/orders', { spec: { timing: { patchDelay: '0s', patchObservation: '3s' } } });
    const status = await untilPatch('Current', NEW);
    expect(status).toMatchObject({ version: NEW, runningVersions: [NEW] });
    expect(String(status?.['warnings'])).not.toContain('chose instead of');
    expect((await belay.get('mdb/orders')).spec).toMatchObject({ version: OLD });
    expect((await belay.get('pod/orders-0')).metadata.uid).toBe(uid);
  });

  test('a new pod runs the release too', async () => {
    await belay.kubectl('delete', 'pod/orders-0');
    const programs = [
      'exec',
      'orders-0',
      '--',
      'sh',
      '-c',
      'for p in /proc/[0-9]*; do readlink $p/exe; done; true',
    ];
    await until('the process', async () =>
      (await belay.kubectl(...programs).catch(String)).includes(`/.builds/${NEW}_`),
    );
    await belay.kubectl('wait', 'pod/orders-0', '--for=condition=Ready', '--timeout=4m');
    await untilPatch('Current', NEW);
  });

  test('static pods refuse the field', async () => {
    await belay.kubectl('annotate', 'mdb/orders', `${ARCHITECTURE_ANNOTATION}=static`);
    const { status } = await belay.phase('mdb/orders', 'Failed');
    expect(status?.message).toContain('spec.maintenance.patches: Automatic needs pods that install');
  });
});
