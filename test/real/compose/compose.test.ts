/** examples/compose, unchanged, on a real Docker engine. The tests build on each other. The image also has MONGODB_7. */
import { appendFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { expectRestorableNow } from '../../support/application.ts';
import { type Engine, noEngine, startEngine } from '../../support/compose/engine.ts';
import { Example } from '../../support/compose/example.ts';
import { user } from '../../support/documents.ts';
import { commandsOf } from '../../support/markdown.ts';
import { expectCommandsToRunIn, read } from '../../support/pages.ts';

const PAGE = 'docs/tasks/compose.md';
const sections = read(PAGE).split(/^## /m);
const UP = 'up --container --address mongo --apply /etc/belay/belay.yaml';

describe.skipIf(noEngine)('the Compose example', () => {
  let engine: Engine;
  let example: Example;
  let firstStrings: readonly string[];

  beforeAll(async () => {
    engine = await startEngine();
    example = new Example(engine);
  });
  afterAll(() => engine?.stop());

  /** The shell of the example is already in its directory. */
  function runSection(heading: string, only = /./): Promise<void> {
    const commands = commandsOf(sections.find((section) => section.startsWith(heading)) ?? '');
    const inExample = commands.filter(({ text }) => text !== 'cd examples/compose' && only.test(text));
    return expectCommandsToRunIn((command) => example.attempt(command), PAGE, inExample);
  }

  async function connectionStrings(): Promise<readonly string[]> {
    return [...new Set((await example.untilLogged(/from the host/)).match(/mongodb:\/\/\S+/g))];
  }

  const status = async (): Promise<unknown> =>
    JSON.parse(await example.run('docker compose exec -T mongo belay get mongodb shop -o json')).status;

  async function expectWorkingAgain(): Promise<void> {
    await example.untilWriting();
    await expectRestorableNow(status);
  }

  async function expectSameDatabase(): Promise<void> {
    await example.expectAllOrders();
    expect(await connectionStrings()).toEqual(firstStrings);
  }

  test('starts, and prints connection strings that work in a container and on the host', async () => {
    await runSection('# Run with Docker Compose');
    await example.expectAllOrders();
    firstStrings = await connectionStrings();
    const password = example.read('secrets/app-password');
    const [inside = '', onHost] = firstStrings.map((uri) => uri.replace('PASSWORD', password));
    expect(await example.idsIn('orders', onHost)).not.toEqual([]);
    expect(await example.idsInContainer('orders', inside)).not.toEqual([]);
    const log = await example.run('docker compose logs');
    expect(log).not.toContain(password);
    expect(log).not.toContain(example.read('secrets/backup-password'));
  });

  test('runs as user 2000, with a cache that follows the memory limit', async () => {
    const processes = await example.run('docker top shop-mongo-1 -o pid,uid,comm');
    expect(new Set(processes.match(/(?<=^\d+ +)\d+/gm))).toEqual(new Set(['2000']));
    const cacheBytes = await example.run(
      `docker compose exec mongo belay connect shop --user clusterMonitor -- --quiet --eval 'print("cache " + db.serverStatus().wiredTiger.cache["maximum bytes configured"])'`,
    );
    // Without the container's limit, MongoDB would take half of the machine's memory.
    expect(Number(/^cache (\d+)/m.exec(cacheBytes)?.[1])).toBeLessThanOrEqual(2 ** 29);
  });

  test('refuses to start without a volume, and as root', async () => {
    const withoutVolume = await example.attempt(`docker run --rm localhost/belay ${UP}`);
    expect(withoutVolume.output).toContain('is not on a volume');
    const asRoot = await example.attempt(
      `docker run --rm --user 0 --volume other:/var/lib/belay localhost/belay ${UP}`,
    );
    expect(asRoot.output).toContain('must not run as root');
    expect([withoutVolume.code, asRoot.code]).not.toContain(0);
  });

  test('gets a dropped collection back', async () => {
    const before = await example.idsIn('orders');
    await runSection('Get a collection back');
    expect(await example.run('docker compose exec -T mongo belay get backups -o json')).toMatch(
      /"method": ?"online"/,
    );
    expect(await example.idsIn('orders_before')).toEqual(expect.arrayContaining([...before]));
    await example.forget();
    await expectWorkingAgain();
  });

  test('keeps every write through down, and up with a new image', async () => {
    await example.untilWriting();
    await example.stopDatabase();
    appendFileSync(example.file('../../Dockerfile'), 'ENV NEXT_RELEASE=1\n');
    await example.run('docker compose down && docker compose up --build --wait');
    expect(await example.run('docker compose exec mongo env')).toContain('NEXT_RELEASE=1');
    await expectSameDatabase();
  });

  test('a trial in a second project needs no write access, also after a restart without its variable', async () => {
    const orders = await example.idsIn('orders');
    await expectRestorableNow(status);
    example.edit('compose.yaml', 'belay-backups\n', 'belay-backups:ro\n');
    await runSection('Lose the volume', /trial up/);
    await example.run('MONGO_PORT=27018 docker compose -p trial up --wait');
    const uri = `mongodb://app:${example.read('secrets/app-password')}@127.0.0.1:27018/?directConnection=true`;
    expect(await example.idsIn('orders', uri)).toEqual(expect.arrayContaining([...orders]));
    const log = await example.run('docker compose -p trial logs mongo');
    expect(log.match(/warning: .*/g)).toEqual([expect.stringContaining('this volume is a trial')]);
    await runSection('Lose the volume', /trial down/);
    example.edit('compose.yaml', 'belay-backups:ro', 'belay-backups');
  });

  test('restores every write after its volume is deleted, and a user that the file does not declare', async () => {
    const belay = 'docker compose exec -T mongo belay';
    const printLogin = `${belay} connect shop --user shop-reports --print`;
    await example.run(`echo '${JSON.stringify(user('shop', 'reports'))}' | ${belay} apply -f - --wait`);
    const login = await example.run(printLogin);
    await example.stopDatabase();
    await runSection('Lose the volume', /^(?!.*trial)/);
    await expectSameDatabase();
    await expectWorkingAgain();
    expect(await example.run(printLogin)).toBe(login);
    expect(await example.idsIn('orders_before')).not.toEqual([]);
  });

  test('starts empty when told to', async () => {
    await example.deleteVolume();
    const earlier = await example.forget();
    await example.run('START_FROM=empty docker compose up --wait mongo');
    await example.expectAllOrders();
    expect((await example.idsIn('orders')).filter((id) => earlier.includes(id))).toEqual([]);
    expect(await example.run('docker compose exec mongo belay describe mongodb shop')).toContain(
      'shop started empty',
    );
  });
});
