import { expect, test } from 'vitest';
import { BackupFixture } from '../../../test/support/plan/backups.ts';
import type { HostFacts, MemberFacts } from '../../protocol/facts.ts';
import { FEATURES, lacks, supports } from '../../protocol/features.ts';
import { readHostFacts, readMemberFacts } from '../facts.ts';
import { hostToWire, memberToWire, withImpliedFeatures } from './reports.ts';

const HOST: HostFacts = {
  name: 'a',
  address: 'a',
  agentVersion: '0.1.0',
  os: 'Linux',
  cpus: 1,
  memoryBytes: 1,
  diskTotalBytes: 1,
  diskFreeBytes: 1,
  fingerprint: null,
  executables: {},
  labels: {},
};
const MEMBER: MemberFacts = {
  serviceId: 's',
  configVersion: 0,
  configError: null,
  process: new BackupFixture().scene().all[0]?.facts?.process as MemberFacts['process'],
  database: null,
  certificate: null,
  volume: null,
};
const featuresOf = (report: HostFacts | MemberFacts): readonly string[] =>
  FEATURES.filter((feature) => supports(withImpliedFeatures(report), feature));

test('the features of released agents follow from their fields', () => {
  expect([featuresOf(HOST), featuresOf(MEMBER)]).toEqual([[], []]);
  const early = ['monitor', 'tunnel', 'userOptions'];
  expect(featuresOf({ ...HOST, backups: 'simulated' })).toEqual(early);
  expect(featuresOf({ ...HOST, backups: 'supported' })).toEqual([...early, 'backups']);
  expect(featuresOf({ ...HOST, backups: 'supported', confinesPbm: true, snapshots: true })).toEqual(
    expect.arrayContaining(['snapshots', 'twoKeys', 'adoption', 'queries', 'confinePbm']),
  );
  const enforced = { authenticationModes: true, resourceLimits: true };
  expect(featuresOf({ ...MEMBER, enforced }).toSorted()).toEqual([...early, 'resizeOplog'].sort());
  expect(featuresOf({ ...MEMBER, recoveries: [], commands: ['switchover'] })).toEqual([
    'recoveryJobs',
    'switchover',
  ]);
});

test('a report may list features that this release does not know', () => {
  const features = ['teleport', 'twoKeys'];
  expect(featuresOf(readHostFacts({ ...HOST, features }))).toEqual(['twoKeys']);
  expect(featuresOf(readMemberFacts({ ...MEMBER, features }))).toEqual(['twoKeys']);
});

test('an agent without a report neither supports nor lacks a feature', () => {
  expect([supports(null, 'twoKeys'), lacks(null, 'twoKeys')]).toEqual([false, false]);
  expect(lacks(MEMBER, 'twoKeys')).toBe(true);
});

test('a control plane that reads no list finds the features in the other fields', () => {
  const { features: _, ...host } = hostToWire({ ...HOST, features: FEATURES });
  expect(readHostFacts(host).features).toEqual(
    expect.arrayContaining(['backups', 'snapshots', 'confinePbm']),
  );
  expect(hostToWire({ ...HOST, features: [] })).toMatchObject({ backups: 'simulated', snapshots: false });
  expect(readMemberFacts(memberToWire(MEMBER)).features).toEqual(['applySettings', 'switchover']);
});
