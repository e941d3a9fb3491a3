import { BACKUP_REPORT } from '../../../api/backupReport.ts';
import { malformed, notFound } from '../../../base/error.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { periodsOf, rangesOf, testOf, withRanges, withTests } from './evidence.ts';
import { partsOf } from './records.ts';

export const evidenceRoutes = ({ store, clock }: ApiDeps): readonly Endpoint[] =>
  implement(BACKUP_REPORT, {
    getBackupReport: async ({ key, query }) => {
      const { namespace, name } = key('MongoDB');
      const now = clock.now();
      const [since, until] = [query('since') ?? 0, query('until') ?? Number.POSITIVE_INFINITY];
      if (until < since) throw malformed('until must not be before since');
      const database = await store.get(key('MongoDB'));
      const parts = (await partsOf(store, { namespace, name })).map(({ spec }) => spec);
      if (database === null && parts.length === 0)
        throw notFound(`mongodb ${namespace}/${name} does not exist, and has no record of backups`);
      // A deleted database can still have drills, which no task records.
      const drills = (await listAll(store, 'RestoreDrill', { namespace })).filter(
        ({ spec }) => spec.mongodbResourceRef.name === name,
      );
      const ranges = withRanges(
        parts.flatMap((part) => part.ranges ?? []),
        rangesOf(database),
      );
      const tests = withTests(
        parts.flatMap((part) => part.tests ?? []),
        drills.flatMap(testOf),
      );
      return {
        database: name,
        // A deleted database has no writes to lose.
        periods: periodsOf(ranges, { since, until, now: database === null ? 0 : now }),
        tests: tests.filter(({ at }) => since <= Date.parse(at) && Date.parse(at) <= until),
      };
    },
  });
