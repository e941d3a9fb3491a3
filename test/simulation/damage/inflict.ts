/** Damage that lasts until it is repaired. */
import { DAY } from '../../../src/base/units.ts';
import { type Damage, type DamageCase, victimsOf } from '../../support/damage/cases.ts';
import { membersOf, type TrueMember } from '../truth.ts';
import type { World } from '../world.ts';

const SHORT_LIFE = 100 * DAY;

export const destroysData = ({ kind }: Damage): boolean =>
  kind === 'hostLost' || kind === 'volumeWiped' || kind === 'volumeCorrupt';

/** Gives the members whose certificates are to expire a shorter one than the others. */
export function shortenCertificates(world: World, { damages }: DamageCase, members: readonly string[]): void {
  const victims = damages.flatMap((damage) =>
    damage.kind === 'certificateExpired' ? victimsOf(damage, members) : [],
  );
  world.installation.serials.lifeOf = ({ commonName }) =>
    victims.some((name) => commonName.includes(name)) ? SHORT_LIFE : undefined;
}

export function inflict(world: World, uid: string, damage: Damage, members: readonly string[]): void {
  const victims = victimsOf(damage, members);
  world.tell('DAMAGE', `${damage.kind}: ${victims.join(', ')}`);
  // A running control plane would renew the certificates.
  if (damage.kind === 'belayKilled' || damage.kind === 'certificateExpired')
    world.planes[0]?.kill(`for ${damage.kind}`);
  if (damage.kind === 'certificateExpired') world.timeline.skip(SHORT_LIFE + DAY);
  for (const member of membersOf(world, uid))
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
  certificateExpired: ({ machine, record }) => machine.agent?.processSpoke(record.id),
  diskFull: ({ machine, mongod }) => {
    machine.diskFull = true;
    mongod?.kill('SIGABRT');
  },
  frozen: ({ mongod }) => {
    if (mongod?.phase === 'listening') mongod.frozen = true;
  },
  belayKilled: ({ machine }) => machine.crashAgent(),
};
