import { expect, test } from 'vitest';
import { idsInTitles } from './coverage-spec.ts';
import { MODULES } from './layers.ts';
import { impurities } from './purity.ts';

test('ids are found in titles only', () => {
  const text =
    "test('A4.1 S6 does', () => { /* A9.9 */ });\ntest.each([1])(`INI-06 x`, f);\nconst a = 'B1.1';";
  expect([...idsInTitles(text)].sort()).toEqual(['A4.1', 'INI-06', 'S6']);
});

test('the purity check finds global time and randomness', () => {
  expect(
    impurities('const a = Date.now();\nconst b = new Date(now);\n// Math.random()\nconst c = Math.random();'),
  ).toEqual(['1: Date.now()', '4: Math.random()']);
});

test('no module imports one that comes later', () => {
  const order = MODULES.map((r) => r.name);
  for (const module of MODULES)
    for (const up of module.imports)
      expect(order.indexOf(up), `${module.name} → ${up}`).toBeLessThan(order.indexOf(module.name));
});
