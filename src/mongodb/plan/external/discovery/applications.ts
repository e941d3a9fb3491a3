/** What a takeover means for the applications of a surveyed replica set. */

import type { Finding } from '../../../../api/external.ts';
import { formatLimit, HOUR, MINUTE } from '../../../../base/units.ts';
import { directClients } from '../../../../protocol/clients.ts';
import { directClientsText, FOLLOW_THE_SET } from './clients.ts';
import { type Survey, warning } from './types.ts';

/** The set's own window in whole minutes, but no longer than most users would want to wait. */
export function minOplogWindowOf({ reference: { oplogMillis = HOUR } }: Survey): string {
  return oplogMillis >= HOUR ? '1h' : oplogMillis < MINUTE ? '0s' : `${Math.floor(oplogMillis / MINUTE)}m`;
}

export function applicationWarnings(survey: Survey): readonly Finding[] {
  const { reference, servers } = survey;
  // A seed may be another name for a member.
  const connected = new Map(
    servers.flatMap(({ host, me, details }) =>
      details?.clients ? [[me ?? host, details.clients] as const] : [],
    ),
  );
  const clients = directClientsText(
    reference.config.members,
    [...connected.keys()],
    directClients(connected),
  );
  const window = minOplogWindowOf(survey);
  const now =
    reference.oplogMillis === undefined ? '' : `, instead of ${formatLimit(reference.oplogMillis)} now`;
  const effect =
    window === '0s'
      ? 'after the takeover, change streams cannot resume from before their initial sync'
      : `the takeover waits until they have ${window} of their own; change streams can then resume from that far back${now}`;
  return [
    warning(
      'OplogHistory',
      `the new members copy no oplog, so ${effect}`,
      'set spec.adoption.minOplogWindow to the time that consumers may fall behind; 0s does not wait',
    ),
    ...(clients === null ? [] : [warning('DirectClients', clients, FOLLOW_THE_SET)]),
  ];
}
