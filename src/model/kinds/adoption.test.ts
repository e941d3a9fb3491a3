import { expect, test } from 'vitest';
import { adoptionChangeProblems, hostPortText } from './adoption.ts';

const SPEC = {
  version: '7.0.34',
  replicaSetName: 'rs0',
  security: { tls: { mode: 'disabled' } },
  adoption: { seeds: ['db1:27017'] },
};
const CHANGED = {
  version: '8.0',
  replicaSetName: 'rs0',
  security: { tls: { mode: 'allowTLS' } },
  suspend: true,
};

const refused = (stage: string, next: Record<string, unknown>): readonly string[] =>
  adoptionChangeProblems(
    { metadata: { name: 'orders' }, spec: SPEC, status: { adoption: { stage } } },
    next,
  ).map(({ path }) => path);

test('changes that would shut out the old members wait for the end of the adoption', () => {
  expect(refused('Checking', CHANGED)).toEqual(['spec.adoption', 'spec.suspend']);
  expect(refused('AwaitingFinish', CHANGED)).toEqual([
    'spec.adoption',
    'spec.suspend',
    'spec.security.tls.mode',
    'spec.version',
  ]);
  expect(refused('AwaitingFinish', { ...SPEC, version: '7.0.35' })).toEqual([]);
  expect(refused('Finished', CHANGED)).toEqual([]);
});

test('the name of the replica set cannot be dropped with spec.adoption', () => {
  expect(refused('Finished', { version: '7.0.34' })).toEqual(['spec.replicaSetName']);
});

test('a seed is a host and a port', () => {
  const accepted = (text: string): boolean => hostPortText().safeParse(text).success;
  expect(['db_1.example.com:27017', '10.0.0.1:1', '[::1]:27017'].filter(accepted)).toHaveLength(3);
  expect(['db1', 'db1:0', 'db1:70000', 'a:b@db1:1', 'db1:1/?tls=false', '[x]:1'].filter(accepted)).toEqual(
    [],
  );
});
