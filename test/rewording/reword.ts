/** Replaces the wording of Belay's messages, by writing their words in Cyrillic letters. */
import { registerHooks } from 'node:module';

const [LATIN_A, CYRILLIC_A, ALPHABET] = [0x61, 0x430, 32] as const;
const SOURCE = new URL('../../src/', import.meta.url).href;
/** These hold the texts of the releases and of other programs, which no rewording changes. */
const FOREIGN_TEXTS = ['model/released/', 'model/kinds/restoreCause.ts'];
/** A lowercase word next to a space. */
const PROSE = /\b[a-z]{2,}[:;,.]? | [a-z]{2,}\b/;

const letterAt = (index: number): string => String.fromCharCode(CYRILLIC_A + (index % ALPHABET));

export const isReworded = (text: string): boolean => /[а-я]/.test(text);

/** Rewords the literals in the modules of `src/` that are loaded afterwards. Equal texts in two places become different. */
export async function rewordSource(): Promise<void> {
  const { default: ts } = await import('typescript');
  const reworded = (url: string, code: string): string => {
    const file = ts.createSourceFile(url, code, {
      languageVersion: ts.ScriptTarget.Latest,
      jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
    });
    let result = '';
    const visit = (node: import('typescript').Node): void => {
      if ((ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) && PROSE.test(node.text)) {
        const start = node.getStart(file);
        const replace = (match: string): string =>
          match.startsWith('\\') ? match : letterAt(match.charCodeAt(0) - LATIN_A + start);
        result += code.slice(result.length, start);
        result += code.slice(start, node.end).replace(/\\(?:u\w{4}|x\w\w|.)|[a-z]/g, replace);
      }
      ts.forEachChild(node, visit);
    };
    visit(file);
    return result + code.slice(result.length);
  };
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.startsWith(SOURCE) || FOREIGN_TEXTS.some((path) => url.startsWith(SOURCE + path)))
        return loaded;
      return { ...loaded, source: reworded(url, String(loaded.source)) };
    },
  });
}

function mapTexts<T>(value: T, change: (text: string) => string): T {
  return JSON.parse(JSON.stringify(value), (_, part) => (typeof part === 'string' ? change(part) : part));
}

/**
 * The value as a version with yet another wording would have stored or sent it. Its texts then equal no constant of the
 * reader. Without `rewordSource`, it is a plain copy.
 */
export const fromOtherVersion = <T>(value: T): T =>
  mapTexts(value, (text) =>
    text.replace(/[а-я]/g, (letter) => letterAt(letter.charCodeAt(0) - CYRILLIC_A + 1)),
  );

/** Hides every string that has a space. Codes, names and times have none. */
export const withoutTexts = <T>(value: T): T =>
  mapTexts(value, (text) => (text.includes(' ') ? 'text' : text));
