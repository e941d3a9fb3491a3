/** The MongoDB build that the benchmarks run, and their smallest replica set. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { Fields } from '../test/support/database.ts';
import { installMongodb } from '../test/support/installMongodb.ts';
import { MONGODB_7, MONGODB_DIR } from '../test/support/mongodb.ts';

/** conda-forge's builds of 8.0 and 8.3 are debug builds, which are much slower. */
export const VERSION: string = process.env['BELAY_BENCH_VERSION'] || MONGODB_7;

export const ONE_MEMBER: Fields = {
  type: 'ReplicaSet',
  members: 1,
  version: VERSION,
  maintenance: { interruption: 'Allowed' },
};

/** Installs the build and describes it. Only a debug build contains the startup warning. */
export async function prepareBuild(): Promise<string> {
  await installMongodb(VERSION);
  const debug = readFileSync(path.join(MONGODB_DIR, VERSION, 'bin/mongod')).includes('DEBUG build');
  return `MongoDB ${VERSION}, ${debug ? 'debug' : 'release'} build`;
}
