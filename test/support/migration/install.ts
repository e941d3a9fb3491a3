/** Programs that only migrations need. Each is installed from conda-forge on first use. */
import { join } from 'node:path';
import { condaSource } from '../../../src/install/conda.ts';
import { installMongodb } from '../installMongodb.ts';
import { MONGODB_5, MONGODB_DIR } from '../mongodb.ts';
import { installed } from '../remoteStorages.ts';

async function install(name: string, version: string, folder = name): Promise<string> {
  const source = (cache: string) => condaSource(name, process.env, join(cache, '.conda'));
  return join(await installed(folder, version, source), 'bin');
}

/** The directory of `mongodump` and `mongorestore`. */
export const installMongoTools = (): Promise<string> => install('mongo-tools', '100.13.0');

/** The directory of `mongod` and `mongos`. A release that Belay cannot run stays out of the cache in which agents look. */
export async function installServers(version: string): Promise<string> {
  if (version === MONGODB_5) return install('mongodb', version, 'mongodb-sources');
  await installMongodb(version);
  return join(MONGODB_DIR, version, 'bin');
}
