// @module-tag backup
/** A site that was failed over from returns while the survivor is down, with a writer in each site. The tests build on each other. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SECOND } from '../../../src/base/units.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Sites } from '../../support/failover/sites.ts';
import { note, Stretched } from '../../support/failover/stretched.ts';
import { killChild, killHost, processesOn } from '../../support/hosts.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { cutControlPort } from '../../support/network/faults.ts';
import { addressOf, CONTROL } from '../../support/network/hosts.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';

const ZONES = { a: ['a1', 'a2'], b: ['b1'] };
/** Longer than a start and an election. */
const ELECTION = 25 * SECOND;

isolated('a site that returns without the survivor', import.meta.filename, () => {
  let sites: Sites;
  let s3: TestS3;
  let shop: Stretched;
  let stoppedAt = 0;
  const processesInA = (): number => ZONES.a.flatMap((host) => processesOn(sites.stack, host)).length;

  beforeAll(async () => {
    createNetwork({ zones: ZONES });
    [sites, s3] = await Promise.all([Sites.start(ZONES), startS3({ address: addressOf(CONTROL) })]);
    await sites.applyStorage();
    await applyS3Storage(sites.stack, s3, 'bucket', ENCRYPTION);
    shop = await Stretched.create(sites, 'unequal', ['bucket']);
    await shop.untilOffered(Date.now());
  });
  afterAll(async () => {
    await shop?.stopWriters();
    await Promise.all([sites?.stop(), s3?.close()]);
  });

  test('the control plane stops the site, which cannot read the storage', async () => {
    for (const host of ZONES.a) cutControlPort(host, Number(new URL(s3.endpointUrl).port));
    await sites.lose('cut off', false);
    await sites.stack.run('site', 'failover', 'a', '--yes');
    await shop.untilWriteIn('a', await shop.untilWriteIn('b', Date.now()));
    await shop.untilOffered(Date.now());
    await killHost(sites.stack, 'b1');
    await sites.bringBack();
    const returnedAt = Date.now();
    await sites.stack.until(() => processesInA() === 0, 'the members in site a to stop');
    stoppedAt = Date.now();
    note(`site a stopped ${stoppedAt - returnedAt} ms after its link returned`);
    const status = await new Backups(shop.db).untilDatabase(({ remedies = [] }) =>
      remedies.some(({ action, host }) => action === 'StartAgent' && host === 'b1'),
    );
    note(await sites.stack.run('describe', 'mongodb', 'unequal'));
    expect(status.health?.writes).not.toBe('Available');
    expect(status.remedies?.map(({ action }) => action)).not.toContain('AcceptDataLoss');
  });

  test('the site stays stopped after a reboot without a control plane', async () => {
    await killChild(sites.stack.server.process);
    for (const host of ZONES.a) await killHost(sites.stack, host);
    for (const host of ZONES.a) sites.stack.restartAgent(host);
    await sleep(ELECTION);
    expect([processesInA(), shop.firstWriteIn('a', stoppedAt)]).toEqual([0, undefined]);
    await sites.restartControlPlane();
  });

  test('the survivor returns, the site is resynced, and every missing write is in the reported files', async () => {
    sites.stack.restartAgent('b1');
    await shop.untilWriteIn('b', Date.now());
    await new Backups(shop.db).untilDatabase(({ members }) =>
      members.every(({ health }) => health === 'healthy'),
    );
    expect(await shop.expectMissingWritesReported()).toBeGreaterThan(0);
  });
});
