/** Builds an index while a secondary is down. An alert must name the build, and its remedy must finish it. */
import { MINUTE } from '../../../../src/base/units.ts';
import { runQuotedCommand } from '../../../support/statusProblems.ts';
import { type Fault, isManagedReplicaSet, NoEffect } from '../../event.ts';
import { Violation } from '../../judge/violation.ts';
import { memberIn } from '../../requests.ts';
import type { Scenario } from '../../scenario.ts';

/** Another event may end the build, for example by a restore, or postpone the alert by an election. */
async function buildAndFollowAlert(scenario: Scenario): Promise<void> {
  const name = scenario.newName('indexed');
  await scenario.asAdmin((client) => client.db('reports').collection(name).insertOne({ a: 1 }));
  const client = await scenario.site.inTurn(() =>
    scenario.site.stack.connect(scenario.shop.name, 'databaseAdmin'),
  );
  let hasEnded = false;
  const build = client.db('reports').collection(name).createIndex({ a: 1 });
  void build
    .catch(() => {})
    .finally(() => {
      hasEnded = true;
    });
  const alert = () =>
    scenario.alerts.firing().find(({ type, message }) => type === 'WorkStuck' && message.includes(name));
  try {
    if (!(await scenario.within(5 * MINUTE, () => hasEnded || alert() !== undefined)))
      throw new Violation('Recovers', `no alert names the index build on ${name}, which waits for a member`);
    const stuck = alert();
    if (hasEnded || stuck === undefined) throw new NoEffect('the index build has ended by itself');
    await runQuotedCommand((database, command) => client.db(database).command(command), stuck);
    await scenario.until('the end of the index build', () => hasEnded);
  } finally {
    await client.close();
  }
}

export default {
  needs: isManagedReplicaSet,
  allows: 'delay',
  async cause(scenario) {
    const member = memberIn(scenario, 'SECONDARY');
    const release = scenario.site.controls.block(member?.port ?? 0);
    scenario.site.killMember(member?.serviceId);
    await buildAndFollowAlert(scenario).finally(release);
  },
} satisfies Fault;
