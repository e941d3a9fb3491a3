/** The spec and the findings for a replica set that Belay only backs up. */

import type { Finding } from '../../../../api/external.ts';
import { seriesOf } from '../../../../model/mongodb/series.ts';
import { type Loose, mapAt, textAt } from '../../../../model/schema/paths.ts';
import { parseBytes } from '../../../../model/schema/quantity.ts';
import {
  backupPolicy,
  commonFields,
  joiningSpec,
  joiningWarnings,
  type Proposal,
  usesX509,
} from './document.ts';
import { carriedOptions } from './options.ts';
import { ALLOWLIST, ENCRYPTION, lostOption } from './settings.ts';
import { type DiscoveryInput, type Survey, type SurveyedServer, warnings } from './types.ts';

/**
 * The options that the hidden member takes from the source: those that decide how large its files are,
 * and which documents it accepts. It serves no queries.
 */
const CARRIED = /Compressor$|\.maxBSONDepth$/;

export function backupsOnlySpec(survey: Survey): Proposal {
  const base = {
    ...commonFields(survey, 1),
    ...joiningSpec(survey, { backupsOnly: true }),
    // A missing storage has a blocker of its own.
    backup: backupPolicy(survey.backupsOnly?.storage ?? `${survey.name}-backups`),
  };
  const options = Object.entries(carriedOptions(survey, base).config).filter(([key]) => CARRIED.test(key));
  const lost = [...survey.reference.options.keys()].filter(
    (key) => ALLOWLIST.test(key) || ENCRYPTION.test(key),
  );
  return {
    spec: { ...base, ...(options.length > 0 && { additionalMongodConfig: Object.fromEntries(options) }) },
    findings: [...ownerWarnings(survey), ...joiningWarnings(survey), ...lost.map((key) => lostOption(key))],
  };
}

function ownerWarnings({ reference, servers }: Survey): readonly Finding[] {
  const credential = usesX509(reference) ? "a member's certificate" : 'the keyfile';
  return warnings([
    [
      true,
      'FullAccess',
      `${credential} grants full access to the replica set, although Belay adds only its member and its user`,
      "protect Belay's hosts and its control plane as you protect the members",
    ],
    [
      true,
      'MemberMayBeRemoved',
      "a tool that manages the members, such as an operator or Ansible, may remove Belay's member, which stops the backups",
      'let that tool keep the hidden member; if it is removed, Belay alerts, and does not add it again by itself',
    ],
    [
      reference.config.members.length === 1,
      'SingleVoter',
      "beside Belay's member, the only voter waits about ten seconds for an election after each restart; if it restarts with a new key while Belay is stopped or paused, it does not become primary",
      "before you replace the key, make sure that Belay runs, or remove Belay's member with rs.remove()",
    ],
    [
      reference.config.members.some(({ arbiterOnly }) => arbiterOnly),
      'ArbiterStallsBackups',
      'an arbiter can keep the primary elected while too few data-bearing members are left for a majority; writes with w:1 then succeed, but none is backed up until a member returns',
      'replace the arbiter with a data-bearing member, or have applications write with w:majority',
    ],
    [
      servers.some(({ details }) => details?.options.get('security.transitionToAuth')),
      'AnonymousClients',
      'with security.transitionToAuth, the replica set accepts clients without a password',
      'to require passwords, create your users, give them to the clients, and restart each member without that option',
    ],
  ]);
}

const ADD_KEYFILE =
  "create a key with openssl rand -base64 756 > mongodb.key; give each member a copy that only mongod's user can read (chmod 400), and restart it with security.keyFile and security.transitionToAuth: true, with which clients still need no password";

/** For the findings whose usual fix prepares a takeover or a watch. */
const FIXES: Readonly<Record<string, string>> = {
  LoginFailed:
    "pass the members' keyfile with --keyfile, or with X.509 a member's certificate with --certificate, and put no user into the connection string",
  NoAuthentication: `${ADD_KEYFILE}; then pass --keyfile mongodb.key`,
  Standalone: `omit --backups-only, and Belay runs the server and backs it up; to keep running it yourself, set replication.replSetName; ${ADD_KEYFILE}; then run rs.initiate(), and pass --keyfile mongodb.key`,
  Horizons: 'remove them with rs.reconfig(), or copy the data into a new database with belay migrate',
};

export const withBackupsOnlyFix = (finding: Finding): Finding => ({
  ...finding,
  fix: FIXES[finding.code] ?? finding.fix,
});

/** The replica set as its owner runs it. */
export function withoutOwnMembers({ servers, existing }: DiscoveryInput): readonly SurveyedServer[] {
  const isExternal = ({ host }: { readonly host: string }): boolean => !existing?.members.includes(host);
  return servers.filter(isExternal).map(({ details, ...server }) => ({
    ...server,
    details: details && {
      ...details,
      config: { ...details.config, members: details.config.members.filter(isExternal) },
    },
  }));
}

/** The fields that were chosen for the hidden member. A takeover does not give them to the members that serve. */
const OF_BACKUP_MEMBER = ['placement', 'resources', 'additionalMongodConfig'];

function volumeBytes(spec: Loose): number {
  const size = parseBytes(textAt(spec, 'storage', 'size') ?? '');
  return size.ok ? size.value : 0;
}

/** Keeps the backup policy and the other settings of a database that already backs the replica set up. */
export function continuedSpec({ existing, backupsOnly, backup }: Survey, discovered: Loose): Loose {
  if (existing === undefined) return discovered;
  const current = mapAt(existing.document, 'spec');
  const settings = (isOfMember: boolean): Loose =>
    Object.fromEntries(
      Object.entries(current).filter(([key]) => OF_BACKUP_MEMBER.includes(key) === isOfMember),
    );
  const isSameSeries = seriesOf(textAt(current, 'version') ?? '') === discovered['version'];
  const storage = (backupsOnly ?? backup)?.storage;
  return {
    ...settings(false),
    ...discovered,
    ...(backupsOnly && settings(true)),
    ...(isSameSeries && { version: current['version'] }),
    // A volume cannot shrink.
    ...(volumeBytes(current) > volumeBytes(discovered) && { storage: current['storage'] }),
    backup: { ...mapAt(current, 'backup'), ...(storage !== undefined && { storage }) },
  };
}
