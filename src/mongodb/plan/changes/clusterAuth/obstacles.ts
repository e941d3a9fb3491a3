/** What must hold before the first member accepts a certificate from its peers. */

import { EXTERNAL_DB } from '../../../../model/index.ts';
import { issuedAttributes, mayPassAsMember } from '../../../../model/mongodb/clusterAuth.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { valueAt } from '../../../../model/schema/paths.ts';
import { certificateRejection } from '../../core/certificates/missing.ts';
import { certificateNeed } from '../../core/certificates/need.ts';
import { isOnLostHost } from '../../core/damage.ts';
import type { Decision } from '../../core/decisions.ts';
import { hasUnacknowledgedConfig, type MemberView } from '../../core/interpret.ts';
import { blocked, type PlannerInput, wait } from '../../core/planner.ts';
import { groupsOf } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';

export const FIELD = 'spec.security.authentication.internalCluster';

const KEEP_KEYFILE = editSpec(`remove ${FIELD} to keep the keyfile`, FIELD);
const DN_OVERRIDE = 'tlsX509ClusterAuthDNOverride';

interface Impostor {
  readonly message: string;
  readonly remedy: Remedy;
}

/** The known ways in which a client's certificate could pass as a member's. */
export function impostors({ desired, state, observed }: PlannerInput): readonly Impostor[] {
  const attributes = observed.certificates?.memberAttributes ?? issuedAttributes(state.uid);
  const users = observed.users
    .filter(
      ({ db, username, deleting }) =>
        db === EXTERNAL_DB && !deleting && mayPassAsMember(username, attributes),
    )
    .map(({ name, username }) => ({
      message: `the certificate of MongoDBUser ${name} (${username}) may pass as a member's, which has ${attributes}`,
      remedy: manual('give the members certificates with an OU of their own'),
    }));
  const overridden = groupsOf(desired).some(({ component }) =>
    valueAt(component.mongodConfig, ['setParameter', DN_OVERRIDE]),
  );
  const override = {
    message: `setParameter.${DN_OVERRIDE} lets other certificates pass as a member's`,
    remedy: editSpec(`remove setParameter.${DN_OVERRIDE} from additionalMongodConfig`),
  };
  return overridden ? [...users, override] : users;
}

const missedRestore = ({ restore }: State, { awaitsStart, data }: MemberState): boolean =>
  awaitsStart === true || (data?.epoch ?? 0) < (restore?.epoch ?? 0);

/** The block or wait that keeps the members in mode keyFile; null if they can leave it. */
export function x509Obstacle(input: PlannerInput): Decision | null {
  const { state, observed, all } = input;
  const [impostor] = impostors(input);
  if (impostor !== undefined)
    return blocked('X509Unavailable', impostor.message, impostor.remedy, KEEP_KEYFILE);
  const stale = state.retired?.find(
    (member) => missedRestore(state, member) && !isOnLostHost(observed, member),
  );
  if (stale !== undefined) {
    const detail = `${stale.name} may still run on data from before a restore; members use X.509 after it has been deleted from host ${stale.host}`;
    return {
      ...wait('AgentNotConnected', detail),
      remedy: manual(`start the agent on host ${stale.host}, or delete the host if it is permanently lost`),
    };
  }
  const found = all.flatMap((view) => memberObstacle(input, view) ?? []);
  return found.find(({ kind }) => kind === 'blocked') ?? found[0] ?? null;
}

function memberObstacle(input: PlannerInput, { member, facts }: MemberView): Decision | null {
  const { state, observed, now } = input;
  const { name, activated } = member;
  const rejected = certificateRejection(input, member);
  if (rejected !== null || activated === null) return rejected;
  if (facts === null)
    return wait('AgentNotConnected', `the change to X.509 begins when ${name} is reported`, name);
  // A CA that is still trusted, or an earlier certificate, may have other attributes.
  const ready =
    [activated.tlsMode, state.goal?.tlsMode].every((mode) => mode === 'preferTLS' || mode === 'requireTLS') &&
    !hasUnacknowledgedConfig(member) &&
    member.stage !== 'reloading' &&
    certificateNeed(state, observed, member, now) === null;
  const detail = `the change to X.509 begins when ${name} uses TLS with its current certificate`;
  return ready ? null : wait('WaitingForMembers', detail, name);
}
