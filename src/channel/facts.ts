/** Validates the facts that an agent reports. */

import { z } from 'zod';
import { translateReleased } from '../model/released/texts.ts';
import { hostFacts, type MemberFacts, memberFacts, operationFacts, serviceFacts } from '../protocol/facts.ts';
import { commandOutcome } from '../protocol/goalConfig.ts';
import { list, object, opaque, text } from '../protocol/schema.ts';
import { type StorageResult, storageResult } from '../protocol/storageCommands.ts';
import { factsFromWire } from '../protocol/wireNames.ts';
import { classifyExit } from './mongodErrors.ts';
import { decode } from './wire.ts';

/** Returns the value itself, so transforms have no effect: the copy that zod makes has another field order. */
function reader<T>(schema: z.ZodType<T>, name: string): (value: unknown) => T {
  let compiled: z.ZodType<T> | undefined;
  return (value) => {
    // A control plane that starts reads the reports of all members at once.
    compiled ??= z.compile(schema);
    if (!z.validate(compiled, value)) decode(schema, value, name);
    return value as T;
  };
}

/** A member's facts and the cluster it belongs to, as one report item. */
const memberItem = object({ clusterUid: text.nullable(), facts: opaque<MemberFacts>() });
export type MemberItem = z.output<typeof memberItem>;

const readItem = reader(memberItem, 'member');
const readFacts = reader(memberFacts, 'member');

const withCauses = <Job extends { readonly state: string }>(jobs: readonly Job[]): readonly Job[] =>
  jobs.map((job) => (job.state === 'failed' ? translateReleased('failure', job) : job));

/** Adds the codes that the report of a released agent lacks. */
export function readMemberFacts(value: unknown): MemberFacts {
  const facts = factsFromWire(value, readFacts);
  const { backup, recoveries } = facts;
  return {
    ...facts,
    process: classifyExit(facts.process),
    ...(backup && {
      backup: { ...translateReleased('ranges', backup), requests: withCauses(backup.requests) },
    }),
    ...(recoveries && { recoveries: withCauses(recoveries) }),
  };
}

export function readStorageResult(value: unknown): StorageResult {
  const result = decode(storageResult, value, 'result');
  return translateReleased(result.ok ? 'ranges' : 'failure', result);
}

export function readMemberItem(value: unknown): MemberItem {
  const item = readItem(value);
  return { ...item, facts: readMemberFacts(item.facts) };
}

export const readHostFacts = reader(hostFacts, 'host');
export const readOperationFacts = reader(operationFacts, 'operation');
export const readServices = reader(list(serviceFacts), 'services');
export const readOutcome = reader(commandOutcome, 'outcome');
