import { expect, test } from 'vitest';
import { desired, host, observed, running } from '../../../../../test/support/plan/fixtures.ts';
import type { ExternalMemberFacts } from '../../../../protocol/external.ts';
import type { LocalServer, StandaloneFacts } from '../../../../protocol/standalone.ts';
import { standaloneGoalOf } from '../../core/activity/standalone.ts';
import { initialState } from '../../core/state.ts';
import type { Desired, State } from '../../core/types.ts';
import { detailedPreview } from '../../preview/preview.ts';
import { advance } from '../../updateState.ts';
import { handOver, wayBack } from '../discovery/standaloneProcess.ts';
import { abortNotes } from './abort.ts';

const LOCAL: LocalServer = { pid: 812, dataPath: '/var/lib/mongodb' };
const SERVER: StandaloneFacts = {
  processId: 'p',
  version: '8.0.23',
  featureCompatibilityVersion: '8.0',
  changesFcv: false,
  options: {},
  cacheBytes: 0,
  mechanisms: ['SCRAM-SHA-256'],
  requiresLogin: true,
  listensBeyondLoopback: false,
  wasMember: false,
  local: LOCAL,
};
const login = { username: 'root', db: 'admin', passwordSecretKeyRef: { name: 'root', key: 'password' } };
const adopting = (change: Partial<Desired> = {}): Desired =>
  desired(
    {
      tlsMode: 'preferTLS',
      adoption: { seeds: ['localhost:27500'], standalone: { host: 'db2', ...login } },
      ...change,
    },
    1,
  );

function previewOf(server: Partial<StandaloneFacts>, want = adopting()): ReturnType<typeof detailedPreview> {
  const report: ExternalMemberFacts = {
    host: 'localhost:27500',
    database: { kind: 'unreachable', message: 'it is a standalone server' },
    standalone: { ...SERVER, ...server },
    details: { tlsMode: 'disabled', dataBytes: 1, requiredModes: [] },
  };
  const hosts = [host('db1'), host('db2', { address: 'localhost' })];
  const seen = observed({ hosts, adoption: { via: 'db2', members: [report] } });
  return detailedPreview(seen, want, initialState(want), 0);
}

test("the member gets the server's host and port, and only one step interrupts", () => {
  const { steps, state, converges } = previewOf({});
  expect(converges).toBe(true);
  expect(state.members).toMatchObject([{ host: 'db2', port: 27500 }]);
  expect(state.adoption?.stage).toBe('AwaitingFinish');
  expect(steps.filter(({ effect }) => effect !== 'None')).toMatchObject([
    { verb: 'replaceServer', effect: 'Outage', detail: expect.stringContaining('process 812') },
  ]);
});

test.each<[string, Partial<StandaloneFacts>, Partial<Desired>]>([
  ['without a password', { requiresLogin: false }, {}],
  ['runs 7.0.34', { version: '7.0.34' }, {}],
  ['configuration of a replica set', { wasMember: true }, {}],
  ['has the address localhost', { listensBeyondLoopback: true }, { listenOn: 'AllAddresses' }],
  ['storage.directoryPerDB: true', { options: { 'storage.directoryPerDB': true } }, {}],
  ['encrypted', { options: { 'security.enableEncryption': true } }, {}],
  ['TLS mode disabled', {}, { tlsMode: 'requireTLS' }],
])('nothing is created or stopped: %s', (text, server, spec) => {
  const { steps, refusals } = previewOf(server, adopting(spec));
  expect(steps).toEqual([]);
  expect(refusals).toMatchObject([{ by: 'CannotAdopt', detail: expect.stringContaining(text) }]);
});

const at = (stage: 'Moving' | 'Aborting', server: LocalServer): State => ({
  ...running(adopting()),
  adoption: { stage, original: [], users: 'absent', sent: [], standalone: { server } },
});

const SYSTEMD = { kind: 'systemd', unit: 'mongod.service', isUserUnit: false } as const;
const users = { server: 105, agent: 998 };

test.each<[Partial<LocalServer>, string | null, string]>([
  [{}, null, 'start it as before'],
  [
    { users: { server: 105, agent: 0 } },
    null,
    'run sudo chown -R 105 /var/lib/mongodb, and start it as before',
  ],
  [
    { manager: SYSTEMD, users },
    'run sudo systemctl disable --now mongod.service && sudo chown -R 998 /var/lib/mongodb',
    'run sudo chown -R 105 /var/lib/mongodb && sudo systemctl enable --now mongod.service',
  ],
  [
    { manager: { ...SYSTEMD, isUserUnit: true } },
    'run systemctl --user disable --now mongod.service',
    'run systemctl --user enable --now mongod.service',
  ],
  [
    { manager: { kind: 'other', name: 'runsv' } },
    'stop it in runsv, and remove it from that configuration',
    'start it as before',
  ],
])('the agent stops the server %j only if no command is left to the user', (change, task, back) => {
  const server = { ...LOCAL, ...change };
  expect([handOver(server), wayBack(server)]).toEqual([task, back]);
  expect(standaloneGoalOf(at('Moving', server)).standalone?.stopsServer).toBe(task === null);
});

test('an abort waits for a silent agent, but not for a lost host', () => {
  const [want, state] = [adopting(), at('Aborting', LOCAL)];
  expect(advance(state, want, observed(), 0).adoption?.stage).toBe('Aborting');
  const seen = observed({ hosts: [host('db1', { connected: false, lost: true })] });
  const ended = advance(state, want, seen, 0);
  expect(ended.adoption?.stage).toBe('Aborted');
  expect(abortNotes({ state: ended, desired: want, observed: seen })[0]).toContain('its host is lost');
});
