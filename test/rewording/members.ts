/** Faults of members that have lasted for an hour. */
import { HOUR } from '../../src/base/units.ts';
import {
  EXITED,
  HOST_DOWN,
  LOCKED,
  type MemberCondition,
  type MemberConditions,
  situation,
  statusOf,
} from '../support/plan/statuses.ts';
import { type Derived, derive, ORDERS } from './readers.ts';

const failing = (fields: object): MemberCondition => ({
  process: { ...EXITED.process, failures: 9, ...fields },
});

const FAULTS: Readonly<Record<string, MemberConditions>> = {
  'a crash': { 1: EXITED },
  'a lost majority': { 1: HOST_DOWN, 2: EXITED },
  'no host': { 0: HOST_DOWN, 1: HOST_DOWN, 2: HOST_DOWN },
  'a silent agent': { 1: { lost: 'agent' } },
  'a host in maintenance': { 1: LOCKED },
  'a lagging member': { 1: { lagMillis: HOUR } },
  'a recovering member': { 1: { state: 'RECOVERING' } },
  'a full disk': { 1: failing({ diskFull: true }) },
  'too little memory': { 1: failing({ outOfMemory: true }) },
  'damaged files': { 1: failing({ dataDamaged: true }) },
  'a port in use': { 1: failing({ exitCode: 48 }) },
};

export async function memberOutcomes(): Promise<Record<string, readonly Derived[]>> {
  const outcomes: Record<string, readonly Derived[]> = {};
  for (const [name, conditions] of Object.entries(FAULTS)) {
    const faulty = situation(conditions);
    outcomes[name] = [await derive(ORDERS, statusOf(faulty, HOUR, statusOf(faulty)), HOUR)];
  }
  return outcomes;
}
