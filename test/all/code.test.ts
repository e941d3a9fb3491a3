import { expect, test } from 'vitest';
import { codeIn } from './code.ts';
import { COSTS } from './costs.ts';

const FILES: Record<string, string> = {
  'src/product.ts': '',
  'docs/page.md': '',
  [COSTS]: '',
  'test/support/pages.ts': "trackedFiles().filter((name) => name.endsWith('.md'))",
  'test/real/plain.test.ts': '/** See docs/page.md. */',
  'test/real/manual.test.ts': "import { read } from '../support/pages.ts';",
  'test/wording.test.ts': 'trackedFiles()',
};
const TESTS = {
  plain: { path: 'test/real/plain.test.ts', suite: 'real' },
  manual: { path: 'test/real/manual.test.ts', suite: 'real' },
  wording: { path: 'test/wording.test.ts', suite: 'fast' },
} as const;

test.each([
  ['src/product.ts', ['plain', 'manual', 'wording']],
  ['test/support/pages.ts', ['plain', 'manual', 'wording']],
  ['docs/page.md', ['manual', 'wording']],
  ['test/real/plain.test.ts', ['plain', 'wording']],
  [COSTS, []],
])('an edit of %s voids the results of %j', (edited, expected) => {
  const [before, after] = [FILES, { ...FILES, [edited]: 'edited' }].map((tree) =>
    codeIn(new Map(Object.entries(tree)), (name) => FILES[name]!),
  );
  const voided = Object.entries(TESTS).filter(([, file]) => before!(file) !== after!(file));
  expect(voided.map(([name]) => name)).toEqual(expected);
});
