/** Writes objects into a store of an earlier schema, which today's store cannot open without migrating it. */
import type { Dialect } from '../../../src/store/dialect.ts';

export interface EarlierObject {
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly spec?: unknown;
  readonly status?: unknown;
  readonly state?: unknown;
}

/** Each object has the resourceVersion 1, and the uid `KIND-NAME`. */
export async function insertEarlier({ db }: Dialect, objects: readonly EarlierObject[]): Promise<void> {
  await db.transaction().execute(async (tx) => {
    for (const { kind, name, namespace = 'default', state, ...parts } of objects) {
      const uid = `${kind}-${name}`;
      await tx
        .insertInto('objects')
        .values({
          kind,
          namespace,
          name,
          uid,
          generation: 1,
          version: 1,
          labels: JSON.stringify(parts.labels ?? {}),
          annotations: JSON.stringify(parts.annotations ?? {}),
          finalizers: '[]',
          created_at: '2026-01-01T00:00:00.000Z',
          spec: JSON.stringify(parts.spec ?? {}),
          status: JSON.stringify(parts.status ?? null),
        })
        .execute();
      if (state !== undefined)
        await tx
          .insertInto('states')
          .values({ uid, version: 1, value: JSON.stringify(state) })
          .execute();
    }
    await tx.updateTable('sequence').set({ version: 1 }).execute();
  });
}
