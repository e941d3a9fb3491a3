/** A converged sharded cluster for the planner's tests, and faults of its members. */
import { initialState } from '../../../src/mongodb/plan/core/state.ts';
import type { Desired, Observed, State } from '../../../src/mongodb/plan/core/types.ts';
import { type DetailedPreview, detailedPreview } from '../../../src/mongodb/plan/preview/preview.ts';
import { host, observed } from './fixtures.ts';

const versions = ['7.0.43-23', '8.0.29-13', '8.0.32-14'];
const hosts = ['db1', 'db2', 'db3'].map((name) =>
  host(name, { executables: { mongod: versions, mongos: versions } }),
);
export const made = (want: Desired): DetailedPreview =>
  detailedPreview(observed({ hosts }), want, initialState(want), 0);
export const OLDER = { version: '8.0.29-13' };
export const newer = { generation: 2, version: '8.0.32-14' };

export const STOP = { kind: 'stopBalancer', via: 'events-mongos-0', wasEnabled: true } as const;
export const ended = (seen: Observed, state: State, role: string): Observed => ({
  ...seen,
  members: seen.members.map((m) => {
    if (m.facts === null || state.members.find(({ name }) => name === m.name)?.role !== role) return m;
    const process = {
      kind: 'exited',
      since: 0,
      exitCode: 2,
      signal: null,
      failures: 1,
      nextStartAt: null,
      message: 'unrecognised option',
    } as const;
    return { ...m, facts: { ...m.facts, process, database: null } };
  }),
});

export const silent = (seen: Observed, name: string): Observed => ({
  ...seen,
  members: seen.members.map((m) =>
    m.name === name && m.facts !== null
      ? { ...m, facts: { ...m.facts, database: { kind: 'unreachable', message: 'does not answer yet' } } }
      : m,
  ),
});
