import { BACKUPS, LATEST_WRITES } from '../../../api/backups.ts';
import { OPLOG_SEARCH } from '../../../api/oplogSearch.ts';
import type { ApiDeps } from '../../deps.ts';
import { type CallOf, type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { presentList, presentObject } from '../../objects/present.ts';
import { awaitUpload } from '../../objects/uploadRequest.ts';
import { findDestructiveWrites } from './search.ts';
import { importAll, present, scan } from './service.ts';

export function backupRoutes(deps: ApiDeps): readonly Endpoint[] {
  const entries = ({ key, query }: CallOf<(typeof BACKUPS)[keyof typeof BACKUPS]>): ReturnType<typeof scan> =>
    scan(deps, key('BackupStorage'), query('source'), query('originalNames') === 'true');
  return implement(
    { ...BACKUPS, ...OPLOG_SEARCH, ...LATEST_WRITES },
    {
      archiveLatestWrites: async ({ key, query }) => {
        const upload = await awaitUpload(deps, await getObject(deps, key('Backup')), query('until'));
        return { ...upload, backup: presentObject(upload.backup) };
      },
      findDestructiveWrites: ({ key, query }) => {
        const collection = query('collection');
        const filter = { all: query('all'), limit: query('limit'), ...(collection && { collection }) };
        const period = { since: query('since'), until: query('until') };
        return findDestructiveWrites(deps, key('MongoDB'), period, filter);
      },
      listBackupStorageContents: async (call) =>
        presentList('Backup', (await entries(call)).map(present), '', null),
      importBackups: async (call) =>
        presentList('Backup', await importAll(deps, await entries(call)), '', null),
    },
  );
}
