/** Describes access and lock-outs, for the command line and the console. */

import type { Access, KnownSecret, LockedToken, LockedUser } from './lockOut.ts';

export const accessNotes = ({ origin, administrative, disabled, shard }: Access): readonly string[] =>
  [origin, administrative && 'administrator', disabled && 'disabled', shard && `only on ${shard}`].filter(
    (note) => typeof note === 'string',
  );

const accessText = ({ kind, id, name }: Access): string => `${kind} ${id}${name === id ? '' : ` (${name})`}`;

const secretText = ({ namespace, user, secret, use, at }: KnownSecret): string =>
  user === undefined
    ? `set the Secret ${secret} in ${namespace} at ${at}; replace its values yourself`
    : `${use} the password of ${user} in ${namespace} at ${at}`;

/** The details are indented. */
export function tokenLines(token: LockedToken, isPlan: boolean): readonly string[] {
  const { id, name, wasRevoked, ended, created, secrets, recordedSince } = token;
  const details = [
    ...ended.map((entry) => `${isPlan ? 'would end' : 'ended'} its ${accessText(entry)}`),
    ...secrets.map((known) => `it ${secretText(known)}`),
    ...created.map((entry) => `it created the ${accessText(entry)}; to end that access: ${entry.command}`),
    ...(recordedSince === undefined
      ? []
      : [`the audit log is full, so what it did before ${recordedSince} is unknown`]),
  ];
  const state = wasRevoked ? 'was already revoked' : isPlan ? 'would be revoked' : 'revoked';
  return [`token ${id} (${name}) ${state}`, ...details.map((line) => `  ${line}`)];
}

export function userLines(
  { id, method, advice, absent, operation, failure, unconfirmed }: LockedUser,
  isPlan: boolean,
): readonly string[] {
  if (failure !== undefined) return [`user ${id} is not locked out: ${failure}`];
  const connections = unconfirmed.length === 0 && !absent ? ', and its connections have ended' : '';
  const [planned, done] = {
    NewPassword: ['get a new password', `has a new password${connections}`],
    Disable: ['be disabled', `is disabled${connections}`],
    Rotate: [
      'get a new password in an operation',
      `gets a new password and loses its connections in operations/${operation}`,
    ],
  }[method];
  const isDone = unconfirmed.length === 0 || method === 'NewPassword';
  const state = isPlan
    ? `would ${planned}, and lose its connections`
    : isDone
      ? done
      : 'is not locked out everywhere';
  const details = [
    ...(absent ? ['Belay has not created it in MongoDB; belay access lists the users there'] : []),
    ...(advice === undefined ? [] : [advice]),
    ...unconfirmed.map(({ member, reason }) => `not confirmed by ${member}: ${reason}`),
  ];
  return [`user ${id} ${state}`, ...details.map((line) => `  ${line}`)];
}
