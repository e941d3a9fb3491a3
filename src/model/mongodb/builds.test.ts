import { expect, test } from 'vitest';
import { SHIPPED_CATALOG } from './advisories.ts';
import { type BuildRequest, chooseBuild } from './builds.ts';

const host = {
  installed: ['6.0.16', '8.0.23'],
  installable: ['7.0.34', '7.0.48', '7.0.48-25', '8.0.38'],
  icu: { '6.0.16': 75, '8.0.23': 57 },
  conda: ['6.0.16', '7.0.34', '8.0.23'],
};

test.each<[string, BuildRequest, string]>([
  ['a new database prefers a release to an installed debug build', { series: '8.0' }, '8.0.38'],
  ['an upgrade keeps its ICU', { series: '7.0', current: '6.0.16' }, '7.0.34'],
  ["a clone gets its backup's ICU", { series: '7.0', icu: 75 }, '7.0.34'],
  ['a named release wins', { series: '7.0', current: '6.0.16', preferred: '7.0.48' }, '7.0.48'],
])('%s', (_, request, version) => {
  expect(chooseBuild(request, [host])).toEqual({ kind: 'chosen', version });
});

test.each<[string, BuildRequest, string]>([
  ['a fixed Community build beats the Percona pin', { series: '8.0' }, '8.0.39'],
  ['unless the database needs Percona Server', { series: '8.0', needsPercona: true }, '8.0.38-16'],
  ['or runs it', { series: '8.0', current: '7.0.48-25' }, '8.0.38-16'],
  ['with equal faults, the pin wins', { series: '7.0' }, '7.0.48-25'],
  ['a withdrawn build loses', { series: '8.3' }, '8.3.7'],
  ['the ICU of the data matters more', { series: '6.0', icu: 75 }, '6.0.16'],
])('with advisories, %s', (_, request, version) => {
  const installable = [...host.installable, '6.0.30', '8.0.38-16', '8.0.39', '8.3.7', '8.3.18'];
  const catalog = { ...SHIPPED_CATALOG, withdrawn: [{ version: '8.3.18', reason: 'bad', source: 'test' }] };
  expect(chooseBuild(request, [{ ...host, installable }], catalog)).toEqual({ kind: 'chosen', version });
});

test('an installed pin with faults waits for the sources', () => {
  const hosts = [{ installed: ['8.0.38-16'], installable: null }];
  expect(chooseBuild({ series: '8.0' }, hosts).kind).toBe('chosen');
  expect(chooseBuild({ series: '8.0' }, hosts, SHIPPED_CATALOG).kind).toBe('probing');
});

test.each<[string, BuildRequest, string]>([
  ['stays with Community', { series: '7.0', backupVersion: '7.0.40' }, '7.0.48'],
  ['stays with Percona Server', { series: '8.0', backupVersion: '8.0.32-14' }, '8.0.38-16'],
  ['even in an untested series', { series: '8.3', backupVersion: '8.3.8-1' }, '8.3.8-1'],
  ['gets no older release, although one is installed', { series: '8.0', backupVersion: '8.0.23' }, '8.0.39'],
  [
    'gets Percona Server for its options',
    { series: '7.0', backupVersion: '7.0.48', needsPercona: true },
    '7.0.48-25',
  ],
])('a clone %s', (_, request, version) => {
  const hosts = [
    { installed: ['8.0.9', '8.3.7'], installable: ['7.0.48', '7.0.48-25', '8.0.38-16', '8.0.39', '8.3.8-1'] },
  ];
  expect(chooseBuild(request, hosts)).toEqual({ kind: 'chosen', version });
});

test("a clone waits for the sources if the installed pin is not of its backup's distribution", () => {
  const hosts = [{ installed: ['8.0.38-16'], installable: null }];
  expect(chooseBuild({ series: '8.0', backupVersion: '8.0.23' }, hosts).kind).toBe('probing');
});
