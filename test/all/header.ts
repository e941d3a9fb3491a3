/** The comments at the top of a test file that say how it runs. */

export const moduleTagsIn = (source: string): readonly string[] =>
  source.match(/(?<=^\/\/ @module-tag )[\w-]+/gm) ?? [];

/** The release series of a line such as `// @builds 7.0 8.0`. */
export const seriesIn = (source: string): readonly string[] =>
  /^\/\/ @builds (.*)/m.exec(source)?.[1]?.split(' ') ?? [];
