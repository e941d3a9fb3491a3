import { expect, test } from 'vitest';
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
