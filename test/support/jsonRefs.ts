/** Copies a JSON document with its local `$ref`s inlined. Throws on a dangling reference. */
export function inlineRefs<T>(document: T): T {
  const inline = (value: unknown): T =>
    JSON.parse(JSON.stringify(value), (_, node) => {
      if (typeof node?.$ref !== 'string') return node;
      const { $ref, ...siblings } = node as { $ref: string };
      const target = $ref
        .split('/')
        .slice(1)
        .reduce<unknown>((at, key) => (at as Record<string, unknown> | undefined)?.[key], document);
      if (target === undefined) throw new Error(`dangling reference ${$ref}`);
      return { ...inline(target), ...siblings };
    });
  return inline(document);
}
