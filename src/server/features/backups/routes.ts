import { BACKUPS, LATEST_WRITES } from '../../../api/backups.ts';
import { OPLOG_SEARCH } from '../../../api/oplogSearch.ts';
import { belay } from '../../../base/commandLine.ts';
import { refused } from '../../../base/error.ts';
import { refuseLosses } from '../../../base/losses.ts';
import type { ApiDeps } from '../../deps.ts';
import { type CallOf, type Endpoint, implement } from '../../http/route.ts';
import { chooseLatest } from '../../objects/latestTarget.ts';
import { getObject } from '../../objects/objects.ts';
import { presentList, presentObject } from '../../objects/present.ts';
import { awaitUpload } from '../../objects/uploadRequest.ts';
import { findDestructiveWrites } from './search.ts';
import { importAll, present, scan } from './service.ts';
import { listWrites } from './writes.ts';

export function backupRoutes(deps: ApiDeps): readonly Endpoint[] {
  const entries = ({ key, query }: CallOf<(typeof BACKUPS)[keyof typeof BACKUPS]>): ReturnType<typeof scan> =>
    scan(deps, key('BackupStorage'), query('source'), query('originalNames') === 'true');
  return implement(
    { ...BACKUPS, ...OPLOG_SEARCH, ...LATEST_WRITES },
    {
      archiveLatestWrites: async ({ key, query }) => {
        const { backup, later, until } = await awaitUpload(deps, await getObject(deps, key('Backup')), {
          until: query('until'),
        });
        return { backup: presentObject(backup), done: later !== 'uploading', until };
      },
      chooseRestoreTarget: async ({ param, body, query }) => {
        const dryRun = query('dryRun') !== undefined;
        const list = belay(param('ns'), 'backup', 'list', '-o', 'wide');
        const latest = await chooseLatest(deps, param('ns'), body, {
          dryRun,
          consent: { acceptLoss: query('acceptLoss') },
          refusal: (message) => refused(message, `list the backups with: ${list}`),
        });
        if (!dryRun && 'target' in latest) refuseLosses(latest.losses ?? []);
        return latest;
      },
      findDestructiveWrites: ({ key, query }) => {
        const collection = query('collection');
        const filter = { all: query('all'), limit: query('limit'), ...(collection && { collection }) };
        const period = { since: query('since'), until: query('until') };
        return findDestructiveWrites(deps, key('MongoDB'), period, filter);
      },
      listWrites: ({ key, query }) =>
        listWrites(
          deps,
          key('MongoDB'),
          { since: query('since'), until: query('until') },
          query('collection'),
        ),
      listBackupStorageContents: async (call) =>
        presentList('Backup', (await entries(call)).map(present), '', null),
      importBackups: async (call) =>
        presentList('Backup', await importAll(deps, await entries(call)), '', null),
    },
  );
}
