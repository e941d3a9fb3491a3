/** Validates the facts that an agent reports. */

import { z } from 'zod';
import { hostFacts, type MemberFacts, memberFacts, operationFacts, serviceFacts } from '../protocol/facts.ts';
import { commandOutcome } from '../protocol/goalConfig.ts';
import type { PbmFacts } from '../protocol/pbm.ts';
import { list, object, text } from '../protocol/schema.ts';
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
const memberItem = object({ clusterUid: text.nullable(), facts: memberFacts });
export type MemberItem = z.output<typeof memberItem>;

/** PBM's errors have no codes. They are classified on receipt, which also covers older agents. */
function classifyPbmErrors(facts: PbmFacts): PbmFacts {
  const { inventory } = facts;
  if (inventory === null) return facts;
  const nodes = inventory.nodes.map((each) =>
    each.error?.includes('not initialized') ? { ...each, storageEmptied: true } : each,
  );
  const needsBase = /insufficient range|backup is required/.test(inventory.pitr.error ?? '');
  return {
    ...facts,
    inventory: { ...inventory, nodes, pitr: { ...inventory.pitr, ...(needsBase && { needsBase }) } },
  };
}

const readItem = reader(memberItem, 'member');
const readFacts = reader(memberFacts, 'member');
const classified = (facts: MemberFacts): MemberFacts =>
  facts.pbm === undefined ? facts : { ...facts, pbm: classifyPbmErrors(facts.pbm) };

export function readMemberItem(value: unknown): MemberItem {
  const item = readItem(value);
  return { ...item, facts: classified(item.facts) };
}

export const readMemberFacts = (value: unknown): MemberFacts => classified(readFacts(value));
export const readHostFacts = reader(hostFacts, 'host');
export const readOperationFacts = reader(operationFacts, 'operation');
export const readServices = reader(list(serviceFacts), 'services');
export const readOutcome = reader(commandOutcome, 'outcome');
