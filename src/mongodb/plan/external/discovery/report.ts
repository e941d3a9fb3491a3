/** From a survey to the report of `belay adopt NAME`. */

import type { DiscoveryReport, Finding } from '../../../../api/external.ts';
import { API_VERSION, validate } from '../../../../model/index.ts';
import { textAt } from '../../../../model/schema/paths.ts';
import { connectionFindings, setFindings, takeoverBlockers } from './blockers.ts';
import { takeoverSpec, tlsModeOf, watchSpec } from './document.ts';
import {
  blocker,
  type DiscoveryInput,
  type MemberDetails,
  type Survey,
  type SurveyedServer,
} from './types.ts';

/** The primary's details, or else those with the newest configuration. */
export const referenceOf = (servers: readonly SurveyedServer[]): MemberDetails | undefined =>
  servers.find(({ primary, details }) => primary && details)?.details ??
  servers.flatMap(({ details }) => details ?? []).sort((a, b) => b.config.version - a.config.version)[0];

export function discoveryReport(input: DiscoveryInput): Omit<DiscoveryReport, 'secrets'> {
  const reference = referenceOf(input.servers);
  if (reference === undefined)
    return { replicaSet: null, document: null, findings: connectionFindings(input, null) };
  const survey: Survey = { ...input, reference };
  const { spec, findings: changes } = input.watch
    ? { spec: watchSpec(survey), findings: [] }
    : takeoverSpec(survey);
  const { name, namespace } = input;
  const document = { apiVersion: API_VERSION, kind: 'MongoDB', metadata: { name, namespace }, spec };
  const unsupported = setFindings(survey);
  const findings = [
    ...connectionFindings(input, survey),
    ...unsupported,
    ...(input.watch ? [] : takeoverBlockers(survey)),
    ...(unsupported.length > 0 ? [] : documentBlockers(document)),
    ...changes,
  ].sort((a, b) => a.level.localeCompare(b.level));
  return { replicaSet: summaryOf(survey), document: unsupported.length > 0 ? null : document, findings };
}

const documentBlockers = (document: unknown): readonly Finding[] =>
  validate(document).problems.map(({ path, message }) =>
    blocker('DocumentInvalid', `${path} ${message}`, 'change the name or the replica set accordingly'),
  );

function summaryOf({ reference, servers }: Survey): DiscoveryReport['replicaSet'] {
  const { config, peers, parameters, dataBytes } = reference;
  return {
    name: config._id,
    featureCompatibilityVersion: textAt(parameters, 'featureCompatibilityVersion', 'version') ?? '',
    tlsMode: tlsModeOf(reference),
    dataBytes,
    members: config.members.map(({ host, votes }) => {
      const version = servers.find((server) => server.host === host)?.details?.version;
      const state = peers.find((peer) => peer.host === host)?.state ?? 'UNKNOWN';
      return { host, state, votes, ...(version && { version }) };
    }),
  };
}
