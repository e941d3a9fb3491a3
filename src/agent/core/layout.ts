/** Where the agent keeps what, below its data folder. */
import { join, resolve } from 'node:path';
import { makeFolder } from '../../system/files.ts';

export interface ServicePaths {
  readonly folder: string;
  readonly record: string;
  /** 0600: holds secrets. */
  readonly goalConfig: string;
  readonly config: string;
  readonly certificate: string;
  readonly clusterCertificate: string;
  readonly ca: string;
  readonly keyFile: string;
  readonly log: string;
  /** What the process says before it has a log. */
  readonly output: string;
  readonly run: string;
}

export interface Layout {
  readonly root: string;
  readonly lock: string;
  readonly fences: string;
  readonly mark: string;
  readonly identity: string;
  /** The session of the latest agent; how new the members' data is; and the mark of a copy of the host. */
  readonly session: string;
  readonly newestData: string;
  readonly duplicate: string;
  readonly operations: string;
  readonly services: string;
  readonly volumes: string;
  readonly trash: string;
  /** The names of the test files that may be on storages. */
  readonly storageTests: string;
  /** Files that may hold the only copy of a write. It exists once there are some. */
  readonly preserved: string;
  service(id: string): ServicePaths;
  volume(id: string): {
    readonly folder: string;
    readonly owner: string;
    readonly data: string;
    readonly preserved: string;
  };
  operation(id: string): string;
}

export const OWNER_FILE = 'owner.json';
/** In a data directory: the list of its damaged files. */
export const DAMAGE_FILE = 'belay-damage.json';
/** The file in a data directory that says why no member may run on it. An agent of 0.8.0 obeys a file of this name. */
export const WITHHELD_FILE = 'belay-superseded.txt';

/** The paths below a data folder; makes the folders. */
export function openLayout(dataDir: string): Layout {
  const layout = layoutOf(dataDir);
  for (const folder of [layout.root, layout.operations, layout.services, layout.volumes, layout.trash])
    makeFolder(folder);
  return layout;
}

/** The paths only. */
export function layoutOf(dataDir: string): Layout {
  const root = resolve(dataDir);
  const at = (...parts: string[]): string => join(root, ...parts);
  return {
    root,
    lock: at('agent.lock'),
    fences: at('fences.json'),
    mark: at('store-mark'),
    identity: at('identity', 'identity.json'),
    session: at('session'),
    newestData: at('newest-data.json'),
    duplicate: at('duplicate.json'),
    operations: at('operations'),
    services: at('services'),
    volumes: at('volumes'),
    trash: at('trash'),
    storageTests: at('storage-tests.json'),
    preserved: at('preserved'),
    service: (id) => servicePaths(at('services', id)),
    volume: (id) => ({
      folder: at('volumes', id),
      owner: at('volumes', id, OWNER_FILE),
      data: at('volumes', id, 'data'),
      preserved: at('preserved'),
    }),
    operation: (id) => at('operations', `${encodeURIComponent(id).replaceAll('.', '%2E')}.json`),
  };
}

/** The files of one service by its folder; the readiness executable knows nothing else. */
export function servicePaths(folder: string): ServicePaths {
  return {
    folder,
    record: join(folder, 'service.json'),
    // The file name is that of the first release.
    goalConfig: join(folder, 'snapshot.json'),
    config: join(folder, 'mongod.conf'),
    certificate: join(folder, 'tls', 'member.pem'),
    clusterCertificate: join(folder, 'tls', 'cluster.pem'),
    ca: join(folder, 'tls', 'ca.pem'),
    keyFile: join(folder, 'keyfile'),
    log: join(folder, 'mongod.log'),
    output: join(folder, 'output.log'),
    run: join(folder, 'run.json'),
  };
}
