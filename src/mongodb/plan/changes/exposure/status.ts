/** The Exposed condition, the public endpoints and the public connection string. */

import { PUBLIC_HORIZON } from '../../../../model/kinds/horizons.ts';
import type { MongoDBStatus } from '../../../../model/kinds/mongodbStatus.ts';
import { lacksPublicName } from '../../core/certificates/publicNames.ts';
import { configOf, primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ConditionState, conditionOf, type Report } from '../../core/problems.ts';
import { ownRemedies } from '../../core/remedyScope.ts';
import { clientsUseTls, memberHost, replicaSetName, stayingMembers } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import {
  hasPublicDnsName,
  isExposed,
  publicEndpoint,
  wantedHorizons,
  wantsPublicHorizon,
} from '../../lifecycle/membership/horizons.ts';
import { elsewhereText, listensElsewhere, listensWidely, undeclaredText } from './listening.ts';
import { isPublic } from './policy.ts';
import { deferral, exposureFacts, isRouteCurrent, mayBeOpen, routeBlocks } from './routes.ts';

interface Input extends PlannerInput {
  readonly before: MongoDBStatus | null;
}

const exposed = (status: ConditionState['status'], reason: string, message: string): ConditionState => ({
  type: 'Exposed',
  status,
  reason,
  message,
});
const namesOf = (members: readonly MemberState[]): string => members.map(({ name }) => name).join(', ');
const publicMembers = (state: State): readonly MemberState[] =>
  stayingMembers(state).filter((m) => isPublic(state, m));

export const publicEndpoints = ({ members }: State): MongoDBStatus['endpoints'] =>
  members.flatMap(({ name, publicAddress, route }) =>
    publicAddress && route?.port
      ? [{ kind: 'public' as const, member: name, host: publicAddress, port: route.port }]
      : [],
  );

/** The wanted addresses that the replica set already advertises in this horizon. */
function advertised(input: Input, horizon: string): readonly string[] {
  const rows = configOf(input.all)?.members ?? [];
  return stayingMembers(input.state).flatMap((member) => {
    const address = wantedHorizons(input, member)[horizon];
    const row = rows.find(({ host }) => host === memberHost(member));
    return address !== undefined && row?.horizons?.[horizon] === address ? [address] : [];
  });
}

const supportsDiscovery = (input: Input): boolean =>
  wantsPublicHorizon(input) && publicMembers(input.state).every(hasPublicDnsName);

function publicString(input: Input): string | undefined {
  const { state, desired, all, before } = input;
  const horizon = isExposed(state) ? PUBLIC_HORIZON : Object.keys(desired.horizons?.[0] ?? {}).sort()[0];
  if (horizon === undefined) return undefined;
  const uri = (hosts: readonly string[], ...options: readonly string[]): string | undefined =>
    hosts.length === 0
      ? undefined
      : `mongodb://${hosts.join(',')}/${options.length === 0 ? '' : '?'}${options.join('&')}`;
  const members = publicMembers(state);
  const tls = clientsUseTls(members, desired) ? ['tls=true'] : [];
  const endpoints = (some: readonly MemberState[]): readonly string[] =>
    some.flatMap((m) => publicEndpoint(m) ?? []);
  if (desired.sharded !== null) return uri(endpoints(members), ...tls);
  if (configOf(all) === null) return before?.publicConnectionString;
  const seeds = advertised(input, horizon);
  if (seeds.length > 0 || supportsDiscovery(input))
    return uri(seeds, `replicaSet=${encodeURIComponent(replicaSetName(desired))}`, 'tls=true');
  const primary = members.filter(({ name }) => name === primaryOf(all)?.member.name);
  return uri(endpoints([...primary, ...members]).slice(0, 1), 'directConnection=true', ...tls);
}

/** A generation whose allowlist is deferred is not acknowledged. */
export function exposureStatus(
  input: Input,
): Partial<Pick<MongoDBStatus, 'publicConnectionString' | 'observedGeneration'>> {
  const publicConnectionString = publicString(input);
  const observedGeneration = Math.min(input.before?.observedGeneration ?? 0, input.desired.generation - 1);
  return {
    ...(publicConnectionString === undefined ? {} : { publicConnectionString }),
    ...(deferral(input) === null ? {} : { observedGeneration }),
  };
}

export function exposureReports(input: Input): readonly Report[] {
  const current =
    isExposed(input.state) && input.desired.deleting === null ? withRoutes(input) : withoutRoutes(input);
  const deferred = deferral(input);
  if (deferred === null) return [current];
  const { status, message } = conditionOf(current);
  return [
    {
      code: 'ExposureDeferred',
      conditionStatus: status,
      message: `${message}; ${deferred.detail}`,
      remedies: [{ action: 'OverrideWindows', description: 'apply the change to spec.exposure now' }],
    },
    current,
  ];
}

function withoutRoutes(input: Input): Report {
  const { state, desired } = input;
  const open = state.members.filter((m) => mayBeOpen(input, m));
  if (open.length > 0)
    return exposed('Unknown', 'RoutesPending', `the public routes of ${namesOf(open)} are not removed yet`);
  const listening = state.members.filter((m) => exposureFacts(input, m)?.listensPublicly);
  if (listening.length > 0)
    return {
      code: 'ListensPublicly',
      conditionStatus: 'Unknown',
      message: `still listening on a public address: ${namesOf(listening)}`,
      remedies: [
        { action: 'RestartMembers', description: "restart the members to apply the agent's --bind-ip" },
      ],
    };
  const horizons = Object.keys(desired.horizons?.[0] ?? {}).join(', ');
  const more = horizons === '' ? '' : `; Belay does not route or filter the horizons: ${horizons}`;
  const wide = input.all.filter(listensWidely);
  if (wide.length > 0) return exposed('Unknown', 'AllAddresses', undeclaredText(wide) + more);
  const notes = input.all.filter(listensElsewhere).slice(0, 1).map(elsewhereText);
  return exposed('False', 'Private', ['reachable at the host addresses', ...notes].join('; ') + more);
}

function withRoutes(input: Input): Report {
  const { state, desired, all } = input;
  if (state.suspended)
    return exposed('False', 'Suspended', 'the routes reopen on the same ports when the database resumes');
  const [block] = routeBlocks(input);
  if (block !== undefined) {
    const partly = state.members.some((m) => mayBeOpen(input, m) || exposureFacts(input, m)?.listensPublicly);
    return {
      code: 'RouteUnavailable',
      conditionStatus: partly ? 'Unknown' : 'False',
      message: block.detail,
      remedies: ownRemedies(block),
    };
  }
  const members = publicMembers(state);
  const pending = members.filter(
    (m) =>
      !isRouteCurrent(input, m) ||
      Boolean(exposureFacts(input, m)?.route?.error) ||
      (desired.tlsMode !== 'disabled' && lacksPublicName(m)),
  );
  if (pending.length > 0)
    return exposed(
      'Unknown',
      'RoutesPending',
      `waiting for the routes or certificates of ${namesOf(pending)}`,
    );
  const unreported = members.filter((m) => !all.some((v) => v.member.name === m.name && v.facts !== null));
  if (unreported.length > 0)
    return exposed('Unknown', 'AgentNotConnected', `no agent reports ${namesOf(unreported)}`);
  const modes = [...new Set(members.flatMap((m) => exposureFacts(input, m)?.route?.mode ?? []))].sort();
  const open = `open to ${state.allowlist?.join(', ')}${modes.length === 0 ? '' : ` (${modes.join(', ')})`}`;
  if (desired.sharded !== null || advertised(input, PUBLIC_HORIZON).length === members.length)
    return exposed('True', 'RoutesOpen', open);
  if (supportsDiscovery(input))
    return exposed('Unknown', 'RoutesPending', 'waiting for the replica set horizons');
  return exposed(
    'True',
    'DirectConnectionOnly',
    `${open}; replica set discovery needs TLS and a public DNS name for every member, so clients must connect directly to one member or map the advertised private addresses`,
  );
}
