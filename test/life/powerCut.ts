/** The events in which all hosts and the directory storage lose their power at once. The control plane keeps running. */
import { globSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { chainsOf, opTimeOf } from '../../src/backup/archive/chains.ts';
import { type Segment, segmentsAmong } from '../../src/backup/archive/layout.ts';
import { directoryFiles, listFiles } from '../../src/backup/storage/files.ts';
import { MINUTE, type Millis, SECOND } from '../../src/base/units.ts';
import type { MongoDBStatus } from '../../src/model/kinds/mongodbStatus.ts';
import { kill } from '../support/stack.ts';
import { type Fault, isManagedReplicaSet, isOnDisk, NoEffect } from './event.ts';
import { Violation } from './judge/violation.ts';
import type { Scenario } from './scenario.ts';

const POLL: Millis = 20;
const LIMIT: Millis = 6 * MINUTE;

export const directoryOfShop = ({ site }: Scenario): string =>
  globSync(`${site.disk.path}/default/shop*`)[0]!;

export const storedSegments = async (scenario: Scenario): Promise<readonly Segment[]> =>
  segmentsAmong(
    await listFiles(directoryFiles(directoryOfShop(scenario), AbortSignal.timeout(MINUTE)), 'oplog/'),
  );

export const storedNames = (scenario: Scenario, pattern: string): readonly string[] =>
  globSync(`${directoryOfShop(scenario)}/${pattern}`).map((path) => basename(path));

export async function offeredEnd({ site }: Scenario): Promise<Millis> {
  const status = (await site.stack.object('mongodb', 'shop'))?.status as MongoDBStatus;
  return Date.parse(status.backup?.restorable.at(-1)?.to ?? '');
}

/** Polls often, because any later flush on the storage would hide a missing one. */
export async function untilMoment(what: string, hasCome: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + LIMIT; !(await hasCome()); await sleep(POLL))
    if (Date.now() > end) throw new NoEffect(`not reached: ${what}`);
}

/** `moment` resolves when the power is to fail. It may return work that must end after the hosts are back. */
export const powerCut = (moment: (scenario: Scenario) => Promise<(() => Promise<void>) | void>): Fault => ({
  needs: (shape) => isOnDisk(shape) && isManagedReplicaSet(shape),
  allows: 'shared',
  powerDisks: true,
  // The other faults of the storage need its usual disk.
  onlyByName: true,
  async cause(scenario) {
    const { site } = scenario;
    const finish = await moment(scenario);
    const offered = await offeredEnd(scenario);
    await site.whileAgentsFrozen(async () => {
      for (const disk of site.powerDisks) disk.cut();
      for (const pid of site.stack.mongods()) kill(pid);
      await site.killAgents();
    });
    scenario.say('the power is off');
    await sleep(5 * SECOND);
    for (const disk of site.powerDisks) disk.restore();
    // The members would upload lost segments again, so the storage is judged before they start.
    const chains = chainsOf(await storedSegments(scenario));
    const stored = (opTimeOf(chains.at(-1)!.at(-1)!.end).seconds + 1) * SECOND;
    if (chains.length > 1 || stored <= offered)
      throw new Violation(
        'Exact',
        `the power cut has lost oplog that the status had offered until ${offered}`,
      );
    site.startAgents();
    await finish?.();
  },
});
