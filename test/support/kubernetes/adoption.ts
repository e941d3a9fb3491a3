/** Steps that the tests of adoptions into pods share. */

import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import type { Loose } from '../../../src/model/schema/paths.ts';
import { merge } from '../../../src/operator/plan/merge.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { filesOf } from '../markdown.ts';
import { MONGODB, MONGODB_8 } from '../mongodb.ts';
import { read } from '../pages.ts';
import type { Installation } from './installation.ts';
import { until } from './kubectl.ts';
import type { OldSet } from './oldSets.ts';
import { resource } from './recovery.ts';

export const PAGE = 'docs/tasks/kubernetes-adopt.md';

/** Text of the page with the values of its comments, and another name, so that both examples can share a namespace. */
export const forCommunity = (text: string): string =>
  text
    .replace(/: .*\n +# Community:/g, ':')
    .replace('replicaSet=rs0', 'replicaSet=catalog')
    .replaceAll('orders', 'products');

/** Text of the page, for the test's namespace and with short waits. */
export const adapted = ({ namespace }: Installation, text: string): string =>
  text
    .replace('.mongodb.svc', `.${namespace}.svc`)
    .replace(MONGODB_8, MONGODB)
    .replace('minOplogWindow: 1h', 'minOplogWindow: 5s')
    .replace('minReadySeconds: 60', 'minReadySeconds: 5');

/** The page's MongoDB, not paused. */
export const manifestOf = (belay: Installation, edit: (text: string) => string = (text) => text): Loose =>
  merge(parse(adapted(belay, edit(filesOf(read(PAGE)).get('orders.yaml') ?? ''))), {
    spec: { paused: null },
  });

/** Waits until the status of the MongoDB, as JSON, matches. */
export async function untilStatus(belay: Installation, name: string, pattern: RegExp): Promise<Loose> {
  const matching = async (): Promise<Loose | false> => {
    const { status = {} } = await belay.get(`mdb/${name}`);
    return pattern.test(JSON.stringify(status)) && status;
  };
  return until(`${name} to report ${pattern}`, matching).catch(async (error) => {
    throw new Error(`${error}\n${await belay.diagnostics()}`);
  });
}

export async function untilPodsDeleted(belay: Installation, name: string): Promise<void> {
  const own = ['get', 'pods,pvc', '-l', `mongodb.com/v1.mongodbResourceOwner=${name}`, '-o', 'name'];
  await until('the new pods and claims to be deleted', async () => (await belay.kubectl(...own)) === '');
}

export async function operate(
  belay: Installation,
  name: string,
  type: string,
  fields: object = {},
): Promise<void> {
  const operation = `${name}-${Date.now()}`;
  await belay.apply(resource('Operation', operation, { type, mongodbResourceRef: { name }, ...fields }));
  await belay.phase(`operation/${operation}`, 'Succeeded');
}

/** Returns the function that stops the writer, and expects no lost write. */
export async function startWriter(set: OldSet): Promise<() => Promise<void>> {
  const writer = await MajorityWriter.start(await set.connect(), 200);
  onTestFinished(() => writer.close());
  return async () => {
    await writer.proceeds();
    expect(await writer.stop()).toMatchObject({ lost: 0 });
  };
}
