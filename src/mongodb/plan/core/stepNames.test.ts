import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { STEPS } from '../steps.ts';
import { stepName, stepText } from './stepNames.ts';

test('no step shows an internal name', () => {
  const internal = /[a-z][A-Z]|^import$|\b(reload|publish|reconfig|reconcile|pbm|pitr|goal|logins|runtime)\b/;
  const texts = Object.keys(STEPS).flatMap((kind) => [stepName(kind), stepText(kind, 'orders-0')]);
  expect(texts.filter((text) => internal.test(text))).toEqual([]);
});

test('a kind without an entry is translated word by word', () => {
  expect(['import', 'stepDown', 'setFcv', 'reloadPbmGoal', 'constructor'].map(stepName)).toEqual([
    'provision',
    'step down',
    'set FCV',
    'restart backup configuration',
    'constructor',
  ]);
  expect(stepText('addShard', 'events-s0')).toBe('step "add shard" of events-s0');
});

test('messages name steps with stepName or stepText', () => {
  const raw = /\$\{(\w+\.)*(action|step\.kind|verb)\} (of|on|for|failed) /;
  const files = globSync('**/*.ts', { cwd: import.meta.dirname }).filter(
    (file) => !file.endsWith('.test.ts'),
  );
  expect(
    files.filter((file) => raw.test(readFileSync(path.join(import.meta.dirname, file), 'utf8'))),
  ).toEqual([]);
});
