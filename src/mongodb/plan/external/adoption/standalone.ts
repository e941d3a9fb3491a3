/**
 * The adoption of a standalone server. Belay prepares one member on its host, which then takes over the server's files and port.
 * The ordinary planners initiate the replica set.
 */

import type { Finding } from '../../../../api/external.ts';
import { splitHostPort } from '../../../../base/address.ts';
import { equalValues } from '../../../../base/equal.ts';
import { seriesOf } from '../../../../model/index.ts';
import { flattenConfig } from '../../../../model/mongodb/managedKeys.ts';
import { LAYOUT_OPTIONS } from '../../../../model/mongodb/serverOptions.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { SetDetails } from '../../../../protocol/external.ts';
import type { StandaloneFacts } from '../../../../protocol/standalone.ts';
import { isAdoptionAt, replacesStandalone } from '../../core/activity/adoption.ts';
import { missingCertificate } from '../../core/certificates/missing.ts';
import type { Cluster } from '../../core/cluster.ts';
import { startHold } from '../../core/collation.ts';
import type { Block, Decision } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  type Verdict,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import type { State } from '../../core/types.ts';
import { OPTIONS_FIELD } from '../discovery/settings.ts';
import { notOnHost, standaloneBlockers } from '../discovery/standalone.ts';
import { handOver, handOverReason } from '../discovery/standaloneProcess.ts';
import { authenticationMismatches, messageOf, recheck, tlsMismatch } from './checks.ts';
import { withAdoption } from './state.ts';

const ABORT = { action: 'AbortAdoption', description: 'keep the standalone server' } as const;

const asBlock = ({ message, fix }: Finding): Block => blocked('CannotAdopt', message, manual(fix));

/** Why the server cannot be taken over now. Until this is empty, it keeps running. */
export function standaloneChecks(input: PlannerInput): readonly Decision[] {
  const { observed, desired } = input;
  const { members: [report] = [], failure } = observed.adoption ?? {};
  if (failure?.cause === 'agent') return [wait('AgentNotConnected', failure.message)];
  if (failure !== undefined)
    return [blocked('CannotAdopt', failure.message, manual('apply or correct that Secret'))];
  if (report === undefined) return [waitUntil('ObservationStale', recheck(input), 'inspecting the server')];
  const { host: seed, standalone: server, details } = report;
  if (server === undefined) {
    const fix = 'keep it running until Belay asks you to stop it, and check spec.adoption';
    return [blocked('CannotAdopt', `cannot inspect ${seed}: ${messageOf(report)}`, manual(fix))];
  }
  if (server.local === undefined) return [asBlock(notOnHost(seed))];
  if (details === undefined)
    return [waitUntil('OperationRunning', recheck(input), `measuring the data of ${seed}`)];
  const { address = '' } =
    observed.hosts.find(({ name }) => name === desired.adoption?.standalone?.host) ?? {};
  return [...standaloneBlockers(server, address).map(asBlock), ...mismatches(input, seed, server, details)];
}

/** Where the spec would keep the member from opening the files, or the applications from connecting. */
function mismatches(
  { desired }: Cluster,
  seed: string,
  server: StandaloneFacts,
  details: SetDetails,
): readonly Block[] {
  const differs = (field: string, found: string, value: string): Block =>
    blocked('CannotAdopt', `${seed} ${found}`, editSpec(`set ${field} to ${value}`, field));
  const series = seriesOf(server.version);
  const options = new Map(flattenConfig(desired.mongodConfig));
  const layout = Object.entries(LAYOUT_OPTIONS).flatMap(([key, fallback]) => {
    const value = String(server.options[key] ?? fallback);
    const isKept = key.startsWith('security.') || value === String(options.get(key) ?? fallback);
    return isKept ? [] : differs(`${OPTIONS_FIELD}.${key}`, `has ${key}: ${value}`, value);
  });
  const acceptsPlainText = details.tlsMode === 'disabled' && desired.tlsMode !== 'requireTLS';
  return [
    series !== seriesOf(desired.version) && differs('spec.version', `runs ${server.version}`, `"${series}"`),
    server.listensBeyondLoopback &&
      desired.listenOn === undefined &&
      differs('spec.listenOn', 'accepts clients from other machines', 'AllAddresses or HostAddress'),
    !acceptsPlainText && tlsMismatch(desired, seed, details),
    ...layout,
    ...authenticationMismatches(desired, details),
  ].filter((block) => block !== false && block !== null);
}

/** Runs before anything is created, stopped or deleted. */
export function planStandalone(input: PlannerInput): Verdict | null {
  const { state, all } = input;
  if (isAdoptionAt(state, 'Checking')) return verdict(standaloneChecks(input), true);
  if (isAdoptionAt(state, 'Aborting')) return verdict([giveBack(input)], true);
  const server = state.adoption?.standalone?.server;
  const task = server && handOver(server);
  const isWaiting = all[0]?.facts?.process.kind === 'absent' && all[0].member.activated !== null;
  if (!task || !isWaiting || !isAdoptionAt(state, 'Moving')) return null;
  const detail = `Belay is ready to take over, but does not stop the standalone server, because ${handOverReason(server)}`;
  return verdict([
    blocked('StandaloneRunning', detail, manual(`on host ${all[0]?.member.host}, ${task}`), ABORT),
  ]);
}

/** Takes the place of the member's first config, once its binary is installed. */
export const planReplaceServer: Planner = (input) => {
  const { state } = input;
  const [member] = state.members;
  if (!replacesStandalone(state) || !isAdoptionAt(state, 'Checking') || member?.stage !== 'deployed')
    return null;
  if (pendingOf(state, member.name) !== null) return verdict([wait('OperationRunning', 'deploying')], true);
  const step = { kind: 'replaceServer', member: member.name, configVersion: state.configVersion } as const;
  const held =
    startHold(input, member) ??
    missingCertificate(input, member) ??
    backingOff(input, step.kind, member.name);
  return verdict(
    [held ?? act('TakingOver', [step], `start ${member.name} on the files of the standalone server`)],
    true,
  );
};

/** Null when the files are their owner's again, or out of reach. */
function giveBack(input: PlannerInput): Decision | null {
  const {
    state,
    all: [view],
  } = input;
  const { stoppedWith, returned } = state.adoption?.standalone ?? {};
  if (view === undefined || view.member.lost || view.member.serviceId === null || returned) return null;
  const {
    member: { name: member, host },
    facts,
  } = view;
  if (facts === null)
    return wait('AgentNotConnected', `the agent on host ${host} does not report ${member}`, member);
  if (stoppedWith !== undefined && (facts.process.kind !== 'absent' || facts.configVersion < stoppedWith))
    return wait('OperationRunning', `${member} is being stopped`, member);
  const step =
    stoppedWith === undefined
      ? ({ kind: 'stopReplacement', member, configVersion: state.configVersion + 1 } as const)
      : ({ kind: 'returnFiles', member } as const);
  return (
    backingOff(input, step.kind, member) ?? act('AbortingAdoption', [step], 'return to the standalone server')
  );
}

export function updateStandalone(input: PlannerInput): State {
  const { state, desired, observed } = input;
  switch (state.adoption?.stage) {
    case 'Checking': {
      const { host: seed = '', standalone, details } = observed.adoption?.members[0] ?? {};
      const server = standalone?.local;
      const host = desired.adoption?.standalone?.host;
      if (server === undefined || host === undefined) return state;
      const icu = details?.collation?.icu;
      const next = withAdoption(state, {
        standalone: { place: { host, port: splitHostPort(seed).port }, server },
        ...(icu && { icu }),
      });
      return equalValues(next.adoption, state.adoption) ? state : next;
    }
    case 'Moving':
      return state.replicaSets[0]?.stage === 'ready'
        ? withAdoption(state, { stage: 'AwaitingFinish' })
        : state;
    case 'Finishing':
      return withAdoption(state, { stage: 'Finished' });
    case 'Aborting':
      return giveBack(input) === null ? withAdoption(state, { stage: 'Aborted' }) : state;
    default:
      return state;
  }
}
