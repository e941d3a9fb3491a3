/** Damage that lasts until it is repaired. */
import { DAY } from '../../../src/base/units.ts';
import { type Damage, type DamageCase, victimsOf } from '../../support/damage/cases.ts';
import { membersOf, type TrueMember } from '../groundTruth.ts';
import type { Simulation } from '../simulation.ts';

const SHORT_LIFE = 100 * DAY;

export const destroysData = ({ kind }: Damage): boolean =>
  kind === 'hostLost' || kind === 'volumeWiped' || kind === 'volumeCorrupt';

/** Gives the members whose certificates are to expire a shorter one than the others. */
export function shortenCertificates(
  sim: Simulation,
  { damages }: DamageCase,
  members: readonly string[],
): void {
  const victims = damages.flatMap((damage) =>
    damage.kind === 'certificateExpired' ? victimsOf(damage, members) : [],
  );
  sim.installation.caState.lifeOf = ({ commonName }) =>
    victims.some((name) => commonName.includes(name)) ? SHORT_LIFE : undefined;
}

export function inflict(sim: Simulation, uid: string, damage: Damage, members: readonly string[]): void {
  const victims = victimsOf(damage, members);
  sim.log('DAMAGE', `${damage.kind}: ${victims.join(', ')}`);
  // A running control plane would renew the certificates.
  if (damage.kind === 'belayKilled' || damage.kind === 'certificateExpired')
    sim.planes[0]?.kill(`for ${damage.kind}`);
  if (damage.kind === 'certificateExpired') sim.timeline.skip(SHORT_LIFE + DAY);
  for (const member of membersOf(sim, uid))
    if (victims.includes(member.record.owner.member)) DAMAGE[damage.kind](member);
}

const DAMAGE: Readonly<Record<Damage['kind'], (member: TrueMember) => void>> = {
  hostLost: ({ machine }) => machine.crash(),
  volumeWiped: ({ machine, record, mongod }) => {
    machine.disk.volumes.delete(record.volumeId);
    mongod?.kill();
  },
  volumeCorrupt: ({ machine, record, mongod }) => {
    const volume = machine.disk.volumes.get(record.volumeId);
    if (volume !== undefined) volume.data.corrupt = true;
    mongod?.kill();
  },
  certificateExpired: ({ machine, record }) => machine.agent?.processChanged(record.id),
  diskFull: ({ machine, mongod }) => {
    machine.diskFull = true;
    mongod?.kill('SIGABRT');
  },
  frozen: ({ mongod }) => {
    if (mongod?.phase === 'listening') mongod.frozen = true;
  },
  belayKilled: ({ machine }) => machine.crashAgent(),
};
