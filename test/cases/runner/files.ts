import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { Scenario } from './scenario.ts';

/** The maintenance scenarios in test/cases. */
export const cases: readonly Scenario[] = ['maintenance.yaml', 'maintenance-more.yaml'].flatMap((name) => {
  const file = new URL(`../../../test/cases/${name}`, import.meta.url);
  return (parse(readFileSync(file, 'utf8')) as { cases: readonly Scenario[] }).cases;
});
