// @module-tag adoption
/** The tutorial from a standalone server to three hosts, under an application that keeps its first connection. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { expectRestorableNow } from '../../support/application.ts';
import { nextSecond } from '../../support/bank.ts';
import { APP, ROOT } from '../../support/external/replicaSet.ts';
import { Application, countWrites, StandaloneServer } from '../../support/external/standalone.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { CONTROL, createNetwork, isolated, onHost } from '../../support/namespaces.ts';
import { addressOf } from '../../support/network/hosts.ts';
import { expectCommandsToRunIn, read, STANDALONE_TUTORIAL, shell } from '../../support/pages.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { bucketOptions, startS3 } from '../../support/s3.ts';
import { lineOf, Stack, terminate } from '../../support/stack.ts';

const BINARIES = ['--bin-dir', MONGODB_DIR];

async function followTutorial(): Promise<void> {
  createNetwork({ hosts: ['db2', 'db3'] });
  const commands = commandsOf(read(STANDALONE_TUTORIAL).replaceAll('db1.example.com', CONTROL));
  // The reader also runs the two printed commands.
  expect(commands.length + 2).toBeLessThanOrEqual(10);
  const [stack, server, s3] = await Promise.all([
    // The first command. Members keep MongoDB's own quiesce period.
    Stack.up(BINARIES, { ...(await resticEnvironment()), BELAY_QUIESCE_MILLIS: '' }),
    StandaloneServer.create([], 27017),
    startS3({ address: addressOf(CONTROL) }),
  ]);
  const application = new Application(server.uri(APP));
  onTestFinished(async () => {
    await Promise.all([application.stop(), stack.stop(), server.stop(), s3.close()]);
  });
  writeFileSync(path.join(stack.dir, 's3.keys'), `${s3.accessKeyId}:${s3.secretAccessKey}\n`);

  async function restartUp(flags: readonly string[]): Promise<void> {
    await terminate(stack.server.process);
    const listen = ['--listen', new URL(stack.server.url).host];
    const child = stack.spawn(['up', '--data', stack.dir, ...listen, ...BINARIES, ...flags]);
    await lineOf(child, stack.server.url);
  }

  /** `belay setup agent` needs systemd, so the test starts the agent that it would. */
  async function join(printed: string): Promise<void> {
    const [, token = '', flags = '', name = ''] =
      /BELAY_JOIN_TOKEN=(\S+) .* setup agent (.* --name (\w+))/.exec(printed) ?? [];
    expect(name, printed).not.toBe('');
    const args = [
      'agent',
      '--data',
      stack.agentDir(name),
      '--address',
      name,
      ...BINARIES,
      ...flags.split(' '),
    ];
    stack.spawn(args, { BELAY_JOIN_TOKEN: token }, onHost(name));
    await stack.until(async () => (await stack.object('hosts', name)) !== null, `host ${name}`);
  }

  async function execute(command: string): ReturnType<typeof shell> {
    if (command.startsWith('belay up'))
      return restartUp(command.split(' ').slice(2)).then(() => ({ code: 0, output: '' }));
    const own = command.replace('PASSWORD', ROOT.pwd).replace('--bucket shop-backups', bucketOptions(s3));
    const run = await shell(stack, stack.dir, own);
    if (command.startsWith('belay host token')) await join(run.output);
    return run;
  }

  await expectCommandsToRunIn(execute, STANDALONE_TUTORIAL, commands.slice(1, 4));
  await expectRestorableNow(() => stack.status('shop'));
  await nextSecond();
  const writtenBefore = application.acknowledged.length;
  await nextSecond();
  const before = new Date().toISOString().replace(/\.\d+/, '');
  await nextSecond();
  await nextSecond();
  const writtenAfter = application.acknowledged.length;

  const file = path.join(stack.dir, 'shop.yaml');
  const edited = readFileSync(file, 'utf8')
    .replace('members: 1', 'members: 3')
    .replace(/^ {2}adoption:\n( {4}.*\n)+/m, '');
  writeFileSync(file, edited);
  await expectCommandsToRunIn(execute, STANDALONE_TUTORIAL, commands.slice(4));
  expect((await stack.status('shop')).members).toMatchObject([
    { hostName: 'local', port: 27017, votes: 1, state: 'PRIMARY' },
    { hostName: expect.stringMatching(/^db/), votes: 1, state: 'SECONDARY' },
    { hostName: expect.stringMatching(/^db/), votes: 1, state: 'SECONDARY' },
  ]);
  await expectRestorableNow(() => stack.status('shop'));

  const { pauses } = application;
  await application.stop();
  const written = application.acknowledged.length;
  process.stderr.write(`${written} writes, with pauses of ${pauses} ms\n`);
  expect(await server.using(APP, (client) => countWrites(client, written))).toBe(written);
  expect.soft(Math.max(...pauses)).toBeLessThanOrEqual(10 * SECOND);

  await stack.run('restore', 'create', 'shop', '--time', before, '--yes');
  const restored = await server.using(APP, (client) => countWrites(client, written));
  expect(restored).toBeGreaterThanOrEqual(writtenBefore);
  expect(restored).toBeLessThanOrEqual(writtenAfter);
}

isolated(
  'from a standalone server to three hosts',
  import.meta.filename,
  () => {
    test(
      'no write is lost, no pause exceeds ten seconds, and an earlier time restores',
      followTutorial,
      11 * MINUTE,
    );
  },
  resticEnvironment,
);
