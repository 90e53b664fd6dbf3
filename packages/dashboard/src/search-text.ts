/** Interprets the text of a search. A pasted name often brings a space along, and a key can end with one that nobody sees. */

/** Returns the text to look for in names. */
export function searchedIn(text: string): string {
  return text.trim() || text
}

/** Returns the whole keys that the text may mean, the text itself first. */
export function keysMeantBy(text: string): readonly string[] {
  const trimmed = searchedIn(text)
  return [...new Set([text, trimmed, `${trimmed} `])]
}
