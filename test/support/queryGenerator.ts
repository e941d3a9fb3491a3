/** Seeded collections with many kinds of fields and distributions, and queries on them. */
import { DBRef, type Document, Long, ObjectId } from 'mongodb';
import type { Rng } from '../../src/base/rng.ts';

/** The rank of the value in document `n` of `size`. */
type Distribution = (rng: Rng, n: number, size: number) => number;

const DISTRIBUTIONS: Readonly<Record<string, Distribution>> = {
  constant: () => 0,
  binary: (rng) => rng.below(2),
  few: (rng) => rng.below(5),
  dozens: (rng) => rng.below(30),
  hundreds: (rng) => rng.below(400),
  unique: (_, n, size) => (n * 7919) % size,
  skewed: (rng) => (rng.chance(0.9) ? 0 : 1 + rng.below(50)),
  zipf: (rng) => Math.floor(1 / (rng.next() + 0.002)),
  ascending: (_, n) => n,
  clustered: (_, n, size) => Math.floor((8 * n) / size),
};

const objectId = (rank: number): ObjectId => new ObjectId(rank.toString(16).padStart(24, '0'));
const SCALARS = {
  int: (rank: number) => rank,
  string: (rank: number) => `CANARY${String(rank).padStart(5, '0')}`,
  date: (rank: number) => new Date(1_900_000_000_000 + rank * 1000),
  objectId,
  long: (rank: number) => Long.fromBigInt(2n ** 60n + BigInt(2 * rank + 1)),
};
const LAYOUTS = [
  'plain',
  'plain',
  'plain',
  'plain',
  'nested',
  'sparse',
  'array',
  'elements',
  'dbRef',
] as const;

interface Field {
  readonly name: string;
  readonly type: keyof typeof SCALARS;
  readonly layout: (typeof LAYOUTS)[number];
  readonly distribution: string;
}

export interface Schema {
  readonly name: string;
  readonly size: number;
  readonly fields: readonly Field[];
}

export const schemaOf = (rng: Rng, name: string, size: number): Schema => ({
  name,
  size,
  fields: [...'abcdefghij'].map((letter) => {
    const layout = rng.pick(LAYOUTS);
    const types = Object.keys(SCALARS) as Field['type'][];
    return {
      name: letter,
      layout,
      type: layout === 'dbRef' ? 'objectId' : rng.pick([...types, 'string', 'string']),
      distribution: rng.pick(Object.keys(DISTRIBUTIONS)),
    };
  }),
});

const rankOf = (rng: Rng, { distribution }: Field, n: number, size: number): number =>
  DISTRIBUTIONS[distribution]?.(rng, n, size) ?? 0;

export const pathOf = ({ name, layout }: Field): string =>
  layout === 'dbRef' ? `${name}.$id` : layout === 'nested' || layout === 'elements' ? `${name}.v` : name;

export const documentsOf = (rng: Rng, { fields, size }: Schema): Document[] =>
  Array.from({ length: size }, (_, n) => {
    const document: Document = { _id: n };
    for (const field of fields) {
      const value = (): unknown => SCALARS[field.type](rankOf(rng, field, n, size));
      const several = <T>(make: () => T): T[] => Array.from({ length: rng.below(4) }, make);
      if (field.layout === 'sparse' && rng.chance(0.9)) continue;
      document[field.name] = {
        plain: value,
        sparse: value,
        nested: () => ({ v: value() }),
        array: () => several(value),
        elements: () => several(() => ({ v: value(), w: rng.below(10) })),
        dbRef: () => new DBRef('owners', value() as ObjectId),
      }[field.layout]();
    }
    return document;
  });

/** Draws the values of one execution of a shape. */
type Template = (values: Rng) => Document;

function conditionOn(rng: Rng, field: Field, size: number): Template {
  const path = pathOf(field);
  // Mostly a value as frequent as in the data, and sometimes a rare or absent one.
  const isRare = rng.chance(0.25);
  const rank = (values: Rng): number =>
    isRare ? values.below(60) : rankOf(values, field, values.below(size), size);
  const value = (values: Rng): unknown => SCALARS[field.type](rank(values));
  const list = (values: Rng, length: number): unknown[] => Array.from({ length }, () => value(values));
  const width = rng.pick([1, 20, 2000]);
  const length = rng.pick([2, 5, 40, 900]);
  const between = (values: Rng): Document => {
    const low = rank(values);
    return { $gte: SCALARS[field.type](low), $lt: SCALARS[field.type](low + width) };
  };
  const digits = 7 + rng.below(5);
  const prefix = (values: Rng): string => SCALARS.string(rank(values)).slice(0, digits);
  const on =
    (condition: (values: Rng) => unknown): Template =>
    (values) => ({ [path]: condition(values) });
  return rng.pick<Template>([
    ...Array<Template>(6).fill(on(value)),
    on((values) => ({ $in: list(values, length) })),
    on((values) => ({ $nin: list(values, length) })),
    on((values) => ({ $gt: value(values) })),
    on((values) => ({ $lte: value(values) })),
    on(between),
    on(between),
    on((values) => ({ $ne: value(values) })),
    on(() => null),
    on(() => ({ $exists: width > 1 })),
    (values) => ({ $expr: { $eq: [`$${field.name}`, value(values)] } }),
    ...(field.type === 'string'
      ? [
          on((values) => new RegExp(`^${prefix(values)}`)),
          on((values) => ({ $regex: `^${prefix(values)}`, $options: 'i' })),
          on((values) => new RegExp(prefix(values).slice(3))),
        ]
      : []),
    ...(field.layout === 'array'
      ? [
          on((values) => ({ $all: list(values, 2) })),
          on((values) => ({ $elemMatch: between(values) })),
          on((values) => list(values, 1)),
        ]
      : []),
    ...(field.layout === 'elements'
      ? Array<Template>(4).fill((values) => ({
          [field.name]: { $elemMatch: { v: value(values), w: { $gte: 5 } } },
        }))
      : []),
  ]);
}

function filterOf(rng: Rng, schema: Schema, count: number, mayBranch: boolean): Template {
  const parts = Array.from({ length: count }, () => conditionOn(rng, rng.pick(schema.fields), schema.size));
  if (mayBranch && rng.chance(0.25)) {
    const branches = Array.from({ length: 2 + rng.below(2) }, () =>
      filterOf(rng, schema, rng.pick([1, 1, 2]), false),
    );
    parts.push((values) => ({ $or: branches.map((branch) => branch(values)) }));
  }
  return (values) => {
    const all = parts.map((part) => part(values));
    const merged = Object.assign({}, ...all);
    return Object.keys(merged).length === all.length ? merged : { $and: all };
  };
}

/** A command whose values vary between executions. */
export function commandOf(rng: Rng, schema: Schema): Template {
  const { name, fields } = schema;
  const filter = filterOf(rng, schema, rng.pick([0, 1, 1, 1, 2, 2, 3]), true);
  const field = (): Field => rng.pick(fields.filter(({ layout }) => layout !== 'dbRef'));
  const sort = { [pathOf(field())]: rng.pick([1, -1]) };
  const key = pathOf(field());
  const [limit, skip] = [rng.pick([1, 10, 200]), rng.pick([0, 0, 0, 50, 3000])];
  const collation = rng.chance(0.08) ? { collation: { locale: 'en', strength: 2 } } : {};
  const projection = Object.fromEntries(fields.filter(() => rng.chance(0.8)).map((each) => [each.name, 1]));
  const find =
    (rest: Document): Template =>
    (values) => ({ find: name, filter: filter(values), ...rest, ...collation });
  const aggregate =
    (before: Document[], after: Document[]): Template =>
    (values) => ({
      aggregate: name,
      pipeline: [...before, { $match: filter(values) }, ...after],
      cursor: {},
      ...collation,
    });
  const [multi, u] = [rng.chance(0.5), { $set: { touched: true } }];
  const join = { $lookup: { from: name, localField: '_id', foreignField: '_id', as: 'joined' } };
  return rng.pick<Template>([
    find({}),
    find({}),
    find({ sort }),
    find({ limit, skip }),
    find({ sort, limit, skip }),
    find({ sort, limit }),
    find({ limit: 1, singleBatch: true }),
    (values) => ({ count: name, query: filter(values), ...collation }),
    (values) => ({ distinct: name, key, query: filter(values), ...collation }),
    aggregate([], [{ $group: { _id: `$${key}`, n: { $sum: 1 } } }]),
    aggregate([], [{ $sort: sort }, { $skip: skip }, { $limit: limit }]),
    aggregate(
      [{ $project: { _id: 1, ...projection } }],
      rng.pick([[], [{ $limit: limit }], [{ $sort: sort }]]),
    ),
    aggregate([{ $set: { [field().name]: 0 } }], rng.pick([[], [{ $limit: limit }, join]])),
    (values) => ({ update: name, updates: [{ q: filter(values), u, multi, ...collation }] }),
    (values) => ({ delete: name, deletes: [{ q: filter(values), limit: multi ? 0 : 1, ...collation }] }),
    (values) => ({ findAndModify: name, query: filter(values), sort, update: u, ...collation }),
  ]);
}
