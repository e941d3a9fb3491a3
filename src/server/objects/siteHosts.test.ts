import { expect, onTestFinished, test } from 'vitest';
import { host, makeApi, orders } from '../../../test/support/server/rig.ts';

test('apply names each listed site that has no host, and the sites that have one', async () => {
  const rig = await makeApi();
  onTestFinished(() => rig.close());
  const apply = async (body: object) => (await rig.call('POST', '/api/v1/apply', { body })).body;
  const warningsFor = async (...names: string[]) =>
    (await apply(orders({ members: names.length, sites: names.map((name) => ({ name })) }))).warnings.filter(
      ({ path }: { path: string }) => path.endsWith('.name'),
    );
  expect(await warningsFor('prague')).toEqual([
    { path: 'spec.sites[0].name', message: expect.stringContaining('no host names a site') },
  ]);

  await apply(host('db1', { failureDomains: { site: 'prague' } }));
  await apply(host('db2', { failureDomains: { zone: 'brno' } }));
  await apply(host('db3', {}, { labels: { site: 'vienna' } }));
  await expect.poll(() => warningsFor('prague', 'brno', 'vienna')).toEqual([]);
  expect(await warningsFor('Prague', 'brno', 'viena')).toEqual([
    {
      path: 'spec.sites[0].name',
      message:
        'no host is in the site Prague, so its members cannot be created; the hosts are in brno, prague and vienna. Correct the name, or set spec.failureDomains.site of a Host',
    },
    { path: 'spec.sites[2].name', message: expect.stringContaining('the site viena') },
  ]);
});
