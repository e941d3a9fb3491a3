import { expect, test } from 'vitest';
import { chooseBuild, resolveVersion, SERIES, upgradePath } from '../index.ts';
import { changeProblems } from '../kinds/mongodbChange.ts';
import { pbmRefusal, pbmVersionFor, pbmWarnings } from './pbm/support.ts';

const NAMES = SERIES.map(({ name }) => name).reverse();
const refusal = (from: string, to: string, fcv = from, newestRun = from) =>
  changeProblems(
    {
      spec: { version: `${from}.1` },
      status: { featureCompatibilityVersion: fcv, members: [{ newestRun }] },
    },
    { spec: { version: `${to}.1` } },
  ).problems[0]?.message;

test('A8.4 admission accepts exactly the upgrades of the MongoDB manual', () => {
  const accepted = NAMES.flatMap((from) =>
    NAMES.filter((to) => to !== from && refusal(from, to) === undefined).map((to) => `${from}>${to}`),
  );
  expect(accepted).toEqual(['6.0>7.0', '7.0>8.0', '8.0>8.2', '8.0>8.3', '8.0>9.0', '8.2>8.3', '8.3>9.0']);
});

test('a refused upgrade names the next step', () => {
  expect(refusal('7.0', '8.3')).toContain('upgrade to 8.0 first');
  expect(refusal('8.2', '9.0')).toContain('upgrade to 8.3 first');
  expect(refusal('8.0', '8.3', '7.0')).toContain('it must be 8.0');
  expect(upgradePath('6.0.16', '9.0.1')).toEqual(['7.0', '8.0', '9.0']);
});

test('an upgrade within a major version can be reverted only before it has run', () => {
  expect(refusal('8.3', '8.0', '8.0', '8.0')).toBeUndefined();
  expect(refusal('8.3', '8.0', '8.0', '8.3')).toContain('cannot downgrade');
});

test.each([
  [[{ stage: 'imported' }], true],
  [[{ stage: 'imported' }, { stage: 'imported', newestRun: '8.3' }], false],
  [[{ stage: 'active' }], false],
  [[], false],
])('pods with the members %o can get any series: %s', (members, isAccepted) => {
  const { problems } = changeProblems(
    { spec: { version: '8.3.1', kubernetes: {} }, status: { members } },
    { spec: { version: '7.0.1', kubernetes: {} } },
  );
  expect(problems.length === 0).toBe(isAccepted);
});

test('series sort like decimal numbers, which is how FCVs and volume markers are compared', () => {
  expect(NAMES.toSorted((a, b) => Number(a) - Number(b))).toEqual(NAMES);
});

test.each(['8.2', '8.2.3', '9.0', '9.0.8-1', '8.3.1-1'])('A1.3 %s is accepted as untested', (text) => {
  expect(resolveVersion(text)).toMatchObject({ warning: expect.stringContaining('untested') });
});

test('A1.3 series 8.3 resolves to Community, unless the database runs Percona Server', () => {
  const hosts = [{ installed: ['8.3.7', '8.3.8-1'], installable: [] }];
  expect(resolveVersion('8.3.7')).toEqual({ kind: 'exact', series: '8.3' });
  expect(chooseBuild({ series: '8.3' }, hosts)).toMatchObject({ version: '8.3.7' });
  expect(chooseBuild({ series: '8.3', current: '8.0.32-14' }, hosts)).toMatchObject({ version: '8.3.8-1' });
});

test('the PBM release that agents install restores every kind of backup; an older one may not', () => {
  for (const name of NAMES)
    expect(pbmRefusal([pbmVersionFor(name)], name, ['logical', 'physical', 'pitr'])).toBeNull();
  expect(pbmRefusal(['2.9.1'], '8.3.7', ['logical'])).toBeNull();
  expect(pbmRefusal(['2.16.0', '2.15.0'], '8.3.7', ['logical', 'pitr'])).toMatch(
    /^PBM 2.15.0 .* point in time/,
  );
});

test.each([
  [['2.16.0'], '8.0.23', /^$/],
  [['2.9.1'], '8.0.23', /PBM-1538.*PBM-1497.*install PBM 2.16.0$/],
  [['2.10.0'], '6.0.16', /^PBM 2.10.0 can report success for a point-in-time.*drills$/],
  [['2.16.0'], '6.0.16', /not known to support MongoDB 6.0; install PBM 2.10.0$/],
  [['2.12.0', '2.16.0'], '8.0.23', /^members run different/],
])('warnings for PBM %j with %s', (installed, mongodb, expected) => {
  expect(pbmWarnings(installed, mongodb).join('\n')).toMatch(expected);
});
