/** Runs the commands of a documentation page as a reader would: in a shell, against `belay up`. */
import { exec } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { MONGOSH } from './clients.ts';
import { filesOf, MOMENT, missingLines, realMoments, type ShownCommand, trackedFiles } from './markdown.ts';
import { MONGODB_DIR } from './mongodb.ts';
import { resticEnvironment } from './restic.ts';
import { BELAY, LONG, ROOT, Stack } from './stack.ts';

/** The pages that are not generated. */
export const PAGES: readonly string[] = trackedFiles(ROOT).filter(
  (name) => name.endsWith('.md') && !/^docs\/reference\/(cli|kinds|mongodb-com)\.md$/.test(name),
);
/** Its commands need damage, so test/real/control-plane/disaster-recovery.test.ts runs them. */
export const DISASTER_RECOVERY = 'docs/tasks/disaster-recovery.md';
/** Its commands need an external replica set, so test/real/manual/adoption.test.ts runs them. */
export const ADOPT = 'docs/tasks/adopt.md';
/** Its commands need an external replica set, so backups-only.test.ts and adoption.test.ts in test/real/manual run them. */
export const BACKUPS_ONLY = 'docs/tasks/backups-only.md';
/** It ends on a new installation, so test/real/manual/docs.test.ts has a test of its own for it. */
export const RESTORE = 'docs/tasks/restore.md';
/** Its commands need a source, so test/real/manual/migration.test.ts runs them. */
export const MIGRATE = 'docs/tasks/migrate.md';
/** Its commands need three sites, so test/real/manual/sites-tutorial.test.ts runs them. */
export const SITES_TUTORIAL = 'docs/tutorials/sites.md';
/** Its commands need a standalone server, so test/real/manual/standalone-tutorial.test.ts runs them. */
export const STANDALONE_TUTORIAL = 'docs/tutorials/standalone.md';
/** Its commands need an intruder, so test/real/manual/break-in.test.ts runs them. */
export const BREAK_IN = 'docs/tasks/break-in.md';
/** It stops Belay, so test/real/manual/leave.test.ts runs it. */
export const LEAVE = 'docs/tasks/leave.md';
/** test/real/manual/docs.test.ts writes between its steps. */
export const UPGRADE_MONGODB = 'docs/tasks/upgrade-mongodb.md';
export const read = (name: string): string => readFileSync(path.join(ROOT, name), 'utf8');

/** Commands that run until they are stopped, or need a terminal or a stopped control plane. */
export const SPELLING_ONLY: RegExp =
  /belay (up|demo|server|agent|key|state)\b|belay get .*(-w|--watch)\b|belay connect (?!.*--(print|eval))/;

/** The program of a command line, after any variable assignments. */
export const firstWord = (text: string): string =>
  text.replace(/^(?:[A-Z_]+=(?:\$\([^)]*\)|\S+)\s+)+/, '').split(' ')[0] as string;

/** `belay selftest` needs a storage and several minutes, so test/real/selftest/ runs it. */
export const isRun = (text: string): boolean =>
  !SPELLING_ONLY.test(text) &&
  !text.startsWith('belay selftest') &&
  (firstWord(text) === 'belay' || text === 'simulator/bin/mongod --version');

/** A new installation that ends with the current test. It has restic if `text` names the backup example or a recovery window. */
export async function installation(text = ''): Promise<Stack> {
  const stack = await Stack.up(
    ['--bin-dir', MONGODB_DIR],
    /backup\.yaml|recoveryWindow:|--backup-dir/.test(text) ? await resticEnvironment() : {},
  );
  onTestFinished(() => stack.stop());
  return stack;
}

export function shell(
  stack: Stack,
  home: string,
  command: string,
): Promise<{ code: number | null; output: string }> {
  const env = {
    ...process.env,
    NO_COLOR: '1',
    HOME: home,
    XDG_CONFIG_HOME: path.join(home, 'config'),
    XDG_CACHE_HOME: path.join(home, 'cache'),
    PATH: `${path.dirname(BELAY)}:${process.env['PATH']}:${path.dirname(MONGOSH)}`,
    MONGOSH_FORCE_DISABLE_TELEMETRY_FOR_TESTING: '1',
    BELAY_SERVER: stack.server.url,
    BELAY_TOKEN: stack.server.token,
    BELAY_INSTALL_DIR: MONGODB_DIR,
    BELAY_INSTALL_SOURCES: 'none',
  };
  return new Promise((resolve) => {
    const child = exec(command, { cwd: home, env }, (_error, out, err) =>
      resolve({ code: child.exitCode, output: `${out}\n${err}` }),
    );
    child.stdin?.end();
  });
}

/** Replaces the placeholder that Belay refuses, as the manual tells a reader to. */
export const withOwnPassword = (text: string): string =>
  text.replaceAll('replace-this-password', 'a-password-of-my-own');

/** Fills a reader's home directory with the examples and the page's files. Their backups go into it too. */
export function prepareHome(home: string, page: string): string {
  mkdirSync(home, { recursive: true });
  symlinkSync(path.join(ROOT, 'simulator'), path.join(home, 'simulator'));
  cpSync(path.join(ROOT, 'examples'), path.join(home, 'examples'), { recursive: true });
  const examples = ['examples/backup.yaml', 'examples/migration/community.yaml'];
  for (const [name, text] of [...filesOf(read(page)), ...examples.map((name) => [name, read(name)] as const)])
    writeFileSync(path.join(home, name), withOwnPassword(text).replaceAll('/var/tmp', home));
  return home;
}

/**
 * Checks the exit code of each command, and that it prints the lines the page shows. A command that copies a time or an
 * oplog position from earlier output gets the real one. `moments` carries those from one call to the next.
 */
export const expectCommandsToRun = (
  stack: Stack,
  home: string,
  page: string,
  commands: readonly ShownCommand[],
  moments?: Map<string, string>,
): Promise<void> => expectCommandsToRunIn((command) => shell(stack, home, command), page, commands, moments);

/** The same in another shell. */
export async function expectCommandsToRunIn(
  execute: (command: string) => ReturnType<typeof shell>,
  page: string,
  commands: readonly ShownCommand[],
  moments = new Map<string, string>(),
): Promise<void> {
  expect(commands).not.toEqual([]);
  for (const { line, text, exit, repeat, output } of commands) {
    const command = text.replace(MOMENT, (shown) => moments.get(shown) ?? shown);
    const deadline = Date.now() + LONG;
    let run = await execute(command);
    while (repeat && missingLines(output, run.output).length > 0 && Date.now() < deadline) {
      await sleep(1000);
      run = await execute(command);
    }
    for (const [shown, real] of realMoments(output, run.output)) moments.set(shown, real);
    const context = `${page}:${line} $ ${command}\n${run.output}`;
    if (process.env['BELAY_TEST_TRANSCRIPT']) process.stderr.write(context);
    if (exit !== 'any') expect(run.code, context).toBe(exit);
    expect.soft(missingLines(output, run.output), context).toEqual([]);
  }
}
