/** Validates the facts that an agent reports. */

import { z } from 'zod';
import { hostFacts, type MemberFacts, memberFacts, operationFacts, serviceFacts } from '../protocol/facts.ts';
import { commandOutcome } from '../protocol/goalConfig.ts';
import { list, object, opaque, text } from '../protocol/schema.ts';
import { type StorageResult, storageResult } from '../protocol/storageCommands.ts';
import { classifyExit, markUnanswered } from './mongodErrors.ts';
import { completeMemberFacts, completeStorageResult } from './released/reports.ts';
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

export const readHostFacts = reader(hostFacts, 'host');

export function readMemberFacts(value: unknown): MemberFacts {
  const facts = completeMemberFacts(readFacts(value));
  return { ...facts, process: classifyExit(facts.process), database: markUnanswered(facts.database) };
}

export const readStorageResult = (value: unknown): StorageResult =>
  completeStorageResult(decode(storageResult, value, 'result'));

export function readMemberItem(value: unknown): MemberItem {
  const item = readItem(value);
  return { ...item, facts: readMemberFacts(item.facts) };
}

export const readOperationFacts = reader(operationFacts, 'operation');
export const readServices = reader(list(serviceFacts), 'services');
export const readOutcome = reader(commandOutcome, 'outcome');
