/**
 * A process that unlocks a member and resumes its checkpoints if its agent dies or hangs. The first line of its input is the
 * member's config, and each further line is a `GuardOrder`. The agent kills it when the clone is gone.
 */
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { decode } from '../../../../channel/wire.ts';
import { memberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { GuardOrder } from './guard.ts';
import { SnapshotServer } from './server.ts';

const RETRY: Millis = SECOND / 10;
/** A command that the agent has sent may not have reached mongod yet. */
const ATTEMPTS_AFTER_AGENT = 8;

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const config = decode(memberGoalConfig, JSON.parse((await lines.next()).value ?? ''), 'config');
const client = new SnapshotServer(() => config);
await client.connect();
process.stdout.write('ready\n');

const orders = new Map<GuardOrder['kind'], GuardOrder & { readonly dueAt: Millis }>();
let agentEnded = false;

async function readOrders(): Promise<void> {
  for await (const line of lines) {
    const order: GuardOrder = JSON.parse(line);
    const dueAt = performance.now() + (order.within ?? 0);
    const earlier = order.kind === 'unlock' ? orders.get('unlock') : undefined;
    if (order.within === null) orders.delete(order.kind);
    else orders.set(order.kind, { ...order, dueAt: Math.min(dueAt, earlier?.dueAt ?? dueAt) });
  }
  agentEnded = true;
}

const carryOut = (order: GuardOrder): Promise<void> =>
  (order.kind === 'unlock' ? client.unlock('all') : client.resumeCheckpoints(order.syncdelay)).catch(
    () => {},
  );

void readOrders();
for (let attemptsLeft = ATTEMPTS_AFTER_AGENT; attemptsLeft > 0; await sleep(RETRY)) {
  attemptsLeft -= Number(agentEnded);
  await Promise.all(
    [...orders.values()].filter(({ dueAt }) => agentEnded || dueAt <= performance.now()).map(carryOut),
  );
}
process.exit();
