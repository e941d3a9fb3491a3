/** The production checklist. */

import type { ProductionCheck, ProductionFinding, ProductionReport } from '../../../api/production.ts';
import * as database from './databaseChecks.ts';
import * as shared from './installationChecks.ts';
import type { Installation } from './observe.ts';

type Check = (installation: Installation) => readonly ProductionFinding[];

const each =
  (check: database.Check): Check =>
  (installation) =>
    installation.databases.flatMap((one) =>
      check(one, installation).map((finding) => ({
        ...finding,
        message: `${one.metadata.namespace}/${one.metadata.name}: ${finding.message}`,
      })),
    );

const CHECKS: Readonly<Record<string, readonly [requirement: string, ...Check[]]>> = {
  hosts: ['at least three hosts, all connected', shared.hosts],
  clocks: ["the hosts' clocks agree with the control plane's", shared.clocks],
  kernel: ['recommended kernel settings and limits', shared.kernel],
  databases: ['every database is healthy', shared.anyDatabase, each(database.health)],
  members: ['at least three voting members', each(database.members)],
  'failure-domains': ['members are spread over machines and failure domains', each(database.placement)],
  memory: ['memory is set and fits the hosts', each(database.memory)],
  tls: ['TLS is required', each(database.tls)],
  builds: ['no debug build and no critical advisory', each(database.builds)],
  passwords: ['no placeholder password', shared.userPasswords, each(database.storagePassword)],
  deletion: ['deletion protection is on', each(database.deletion)],
  'recovery-point': ['recent writes can be restored', each(database.recoveryPoint)],
  drill: ['a recent drill succeeded, and the next is scheduled', each(database.drill)],
  alerts: ['a tested destination gets all alerts', shared.alerts],
  'state-backup': ['the control plane has a current backup', shared.stateBackup],
  advice: ['further recommendations, which fail nothing', shared.advice],
};

const unchecked = ({ databases, storages }: Installation): readonly string[] => [
  'You have copies of the master key and of the keys and passwords of the storages, away from these machines.',
  ...(storages.some(({ spec }) => spec.type === 'Filesystem')
    ? ['Filesystem storages survive the loss of the database hosts.']
    : []),
  "The members' ports are on a private network.",
  'Every reboot, also by automatic updates, takes a maintenance lock.',
  'The oplog lasts longer than an outage of the storage.',
  'People and programs have their own tokens, and someone answers alerts.',
  ...(databases.some(({ spec }) => spec.platform !== 'hosts')
    ? [
        'On Kubernetes and Zerops, members have enough memory, and separate nodes with correct clocks and kernel settings.',
      ]
    : []),
];

export function productionReport(installation: Installation): ProductionReport {
  const checks = Object.entries(CHECKS).map(([id, [requirement, ...parts]]): ProductionCheck => {
    const findings = parts.flatMap((check) => check(installation));
    const otherwise = id === 'advice' ? 'warning' : 'failed';
    return { id, requirement, result: findings.length === 0 ? 'passed' : otherwise, findings };
  });
  return {
    passed: checks.every(({ result }) => result !== 'failed'),
    checks,
    unchecked: unchecked(installation),
  };
}
