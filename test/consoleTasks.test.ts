/** The manual's list of the tasks that the console lacks, derived from the routes that the console does not call. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { KINDS } from '../src/model/kinds/registry.ts';
import { CONSOLE_SOURCE, changingRoutes } from './support/consoleSource.ts';

const read = (file: string): string => readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');

/** The command of each changing route that the console does not call. Null if the route serves only programs. */
const COMMANDS: Readonly<Record<string, string | null>> = {
  issueClientCertificate: 'certificate issue',
  rotateCertificateAuthority: 'rotate ca',
  createSignInLink: 'console',
  confirmToken: 'token confirm',
  createApiKey: 'api-key',
  revokeApiKey: 'api-key',
  switchMaintenance: 'maintenance switch',
  deleteStateSchedule: 'state schedule',
  importBackups: 'backup import',
  recoverDatabase: 'restore recover',
  archiveLatestWrites: null,
  apply: 'apply',
  completeMaintenance: null,
  withdrawMaintenance: null,
  progressMaintenance: null,
  pushTopologyHealth: null,
  sendMcpMessage: null,
  sendMcpMessageReadWrite: null,
  endMcpSession: null,
  endMcpSessionReadWrite: null,
};

test('the manual lists the command of each task that the console lacks', () => {
  const called = changingRoutes();
  // The console calls the routes that all kinds share with the kind as a parameter.
  const shared = new RegExp(
    `^(namespaces/.ns./)?(${KINDS.map(({ plural }) => plural).join('|')})(/.name.)?$`,
  );
  const paths: Record<string, Record<string, { operationId: string }>> = JSON.parse(
    read('docs/reference/openapi.json'),
  ).paths;
  const uncalled = Object.entries(paths).flatMap(([url, methods]) => {
    const path = url.replace('/api/v1/', '');
    if (path === url || shared.test(path)) return [];
    return ['post', 'put', 'patch', 'delete'].flatMap((method) =>
      called.includes(`${method.toUpperCase()} ${path}`) ? [] : (methods[method]?.operationId ?? []),
    );
  });
  expect(uncalled.sort()).toEqual(Object.keys(COMMANDS).sort());
  const [, section] = read('docs/tasks/console.md').split('## Tasks that need the command line');
  for (const command of Object.values(COMMANDS))
    if (command !== null) expect(section).toContain(`\`belay ${command}\``);
});

test('every action uses the mechanism that runs it once', () => {
  const files = [...CONSOLE_SOURCE].filter(([, text]) => /\buseMutation\(|\bfetch\(/.test(text));
  expect(files.map(([file]) => file).sort()).toEqual(['api/action.ts', 'api/client.ts']);
});
