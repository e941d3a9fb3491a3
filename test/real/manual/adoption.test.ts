/** The manual's pages on external replica sets: watch one, adopt it and abort, then adopt it and finish. The tests build on each other. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Adoption, onEachHost, startSite } from '../../support/external/adoption.ts';
import { APP, ExternalSet, MONITOR } from '../../support/external/replicaSet.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { ADOPT, BACKUPS_ONLY, expectCommandsToRun, read } from '../../support/pages.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let set: ExternalSet;
let orders: Adoption;
let home: string;

/** Runs the page's commands that start with these words, with the page's variable and the set's ports. */
async function follow(page: string, ...starts: readonly string[]): Promise<void> {
  const part = page === BACKUPS_ONLY ? read(page).split('## Only watch the set')[1]! : read(page);
  // adopt-standalone.test.ts runs the commands for a standalone server.
  const [variable, ...commands] = commandsOf(part).filter(({ text }) => !/shop|root:/.test(text));
  const exported = String(variable?.text)
    .replace(/db(\d):27017/g, (_, number) => set.member(number - 1).host)
    .replace('PASSWORD', MONITOR.pwd);
  for (const start of starts) {
    const chosen = commands
      .filter(({ text }) => text.startsWith(`belay ${start}`))
      // There is no terminal on which to confirm.
      .map((shown) => ({
        ...shown,
        text: `${exported}; ${shown.text.replace(' finish ', ' finish --yes ')}`,
      }));
    await expectCommandsToRun(stack, home, page, chosen);
  }
}

async function takeOver(): Promise<void> {
  await follow(ADOPT, 'adopt orders');
  const file = path.join(home, 'orders.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace(/minOplogWindow: .*/, 'minOplogWindow: 0s'));
  await follow(ADOPT, 'plan', 'apply', 'describe');
}

isolated('the pages on watching and adopting', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    [stack, set] = await Promise.all([
      startSite(),
      ExternalSet.start({ version: MONGODB_7, members: onEachHost() }),
    ]);
    orders = new Adoption(stack, set, {});
    home = path.join(stack.dir, 'home');
    mkdirSync(home);
    copyFileSync(set.keyFile, path.join(home, 'mongodb.key'));
  });
  afterAll(() => Promise.all([stack?.stop(), set?.stop()]));

  test('watching the set and deleting the database change nothing', async () => {
    const before = await set.config();
    await follow(BACKUPS_ONLY, 'adopt orders');
    await stack.run('delete', 'mongodb', 'orders', '--yes');
    expect(await set.config()).toEqual(before);
  });

  test('an abort gives the votes back', () =>
    orders.underOldWriter(async () => {
      await takeOver();
      await follow(ADOPT, 'adopt abort');
      expect(await orders.entries()).toMatchObject(set.members.map(({ host }) => ({ host, votes: 1 })));
    }));

  test('a second adoption finishes', () =>
    orders.underOldWriter(async () => {
      await takeOver();
      const client = await MongoClient.connect(set.uri(APP), { appName: 'checkout' });
      await client.close();
      await stack.until(
        async () => (await orders.progress())?.clients?.some((c) => c.application === 'checkout') === true,
        'the client in the status',
      );
      await follow(ADOPT, 'adopt finish');
      expect(await orders.progress()).toMatchObject({ stage: 'Finished' });
    }));
});
