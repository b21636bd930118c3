// Formats numbers, times and texts for people.

const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const compact = (value: number) => COMPACT.format(value);

export const count = (number: number, noun: string) => `${number} ${noun}${number === 1 ? "" : "s"}`;

export const latency = (seconds: number) => (seconds < 1 ? `${compact(seconds * 1000)} ms` : `${compact(seconds)} s`);

export const time = (iso: string) => iso.replace("T", " ").replace("Z", " UTC");

export const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

export const sentence = (text: string) => capitalized(text).replace(/\.?\s*$/, ".");

export const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

export function size(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const power = Math.max(
    0,
    units.findLastIndex((_, power) => bytes >= 0.9995 * 1000 ** power),
  );
  return `${compact(bytes / 1000 ** power)} ${units[power]}`;
}

export function duration(seconds: number): string {
  const units = Object.entries({ days: 86_400, h: 3600, min: 60 });
  const [unit, length] = units.find(([, length]) => seconds >= 2 * length) ?? ["s", 1];
  return `${Math.max(0, Math.floor(seconds / length))} ${unit}`;
}

/** Escapes the characters that are invisible or that reverse the following text. Keeps tabs and line feeds. */
export function visible(text: string): string {
  const escape = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}]/gu, escape);
}
