/** Compares admission's option table with the real binaries. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { nestConfig, validate } from '../../../src/model/index.ts';
import {
  CHECKED_RELEASES,
  PERCONA_OPTIONS,
  SERVER_OPTIONS,
} from '../../../src/model/mongodb/serverOptions.ts';
import type { Loose } from '../../../src/model/schema/paths.ts';
import { MONGODB, MONGODB_DIR } from '../../support/mongodb.ts';

const dir = mkdtempSync(path.join(os.tmpdir(), 'belay-options-'));
afterAll(() => rmSync(dir, { recursive: true }));

/** The binary's objection to a configuration, or null. */
function objection(version: string, program: string, config: Loose): Promise<string | null> {
  const file = path.join(dir, 'server.conf');
  writeFileSync(file, JSON.stringify(nestConfig(config)));
  const args = [
    '--config',
    file,
    '--outputConfig',
    ...(program === 'mongos' ? ['--configdb', 'cfg/localhost:1'] : []),
  ];
  return new Promise((resolve) => {
    execFile(path.join(MONGODB_DIR, version, 'bin', program), args, (error, out, err) =>
      resolve(error === null ? null : `${out}${err}`),
    );
  });
}

function isAdmitted(version: string, program: string, config: Loose): boolean {
  const counts = { shardCount: 1, mongodsPerShardCount: 3, configServerCount: 3, mongosCount: 2 };
  const spec = {
    type: 'ShardedCluster',
    version,
    ...counts,
    [program === 'mongos' ? 'mongos' : 'shard']: { additionalMongodConfig: config },
  };
  return (
    validate({ apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'orders' }, spec }).problems
      .length === 0
  );
}

test.each(
  CHECKED_RELEASES.flatMap((version) => [[version, 'mongod'] as const, [version, 'mongos'] as const]),
)('admission accepts exactly the listed options that %s %s accepts', async (version, program) => {
  const admitted: Record<string, unknown> = {};
  for (const [key, { value }] of SERVER_OPTIONS) {
    const config = { [key]: value.example };
    if (isAdmitted(version, program, config)) Object.assign(admitted, config);
    else
      expect
        .soft(String(await objection(version, program, config)), key)
        .toMatch(/Unrecognized option|Unknown --setParameter/);
  }
  expect(await objection(version, program, admitted)).toBeNull();
});

test('Community rejects the options that admission reserves for Percona Server, and a runtime-only parameter', async () => {
  for (const key of [...PERCONA_OPTIONS, 'setParameter.wiredTigerEngineRuntimeConfig']) {
    expect(isAdmitted(MONGODB, 'mongod', { [key]: true }), key).toBe(false);
    expect
      .soft(String(await objection(MONGODB, 'mongod', { [key]: true })), key)
      .toMatch(/Unrecognized option|--setParameter/);
  }
});
