/**
 * Safe HTML templates for the dashboard. The `html` tag escapes every interpolated value except `Markup`, which
 * prevents injection. Invisible and bidirectional control characters are replaced by visible symbols.
 */

/** HTML that is already escaped. Only this file creates instances. */
export class Markup {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** A value that `html` can interpolate. `undefined` and `false` render as nothing. */
export type Content = Markup | string | number | undefined | false | readonly Content[]

const unsafe = /[&<>"']/g
const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
}
/** Matches control characters except tab and newline, zero-width characters, and bidirectional controls. */
const invisible =
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g

/** Matches a zero-width joiner inside a compound emoji, where it must be kept. */
const emojiJoiner =
  /(?<=\p{Extended_Pictographic}\ufe0f?\p{Emoji_Modifier}?)\u200d(?=\p{Extended_Pictographic})/uy

/** Returns the text with names in the place of invisible characters, such as `␀` and `⟨U+202E⟩`. */
export function visible(text: string): string {
  return text.replace(invisible, (character, at: number) => {
    emojiJoiner.lastIndex = at
    if (character === '\u200d' && emojiJoiner.test(text)) return character
    const code = character.charCodeAt(0)
    if (code < 0x20) return String.fromCharCode(0x2400 + code)
    return codeOf(character)
  })
}

/** Matches what a browser hides or merges in a name: spaces at its ends or in a row, other blanks, controls, and the signs for those. */
const ambiguous = /^ +| +$| {2,}|[^\S ]|[\u0000-\u001f\u2400-\u2423\u2800\u3164]/g

/** Returns a name so that it is visible, and looks like no other: `␣` for such a space, and `⟨U+0000⟩` for the rest. */
export function named(name: string): string {
  if (name === '') return '⟨empty⟩'
  return name.replace(ambiguous, (found) =>
    found.startsWith(' ') ? '␣'.repeat(found.length) : codeOf(found),
  )
}

function codeOf(character: string): string {
  return `⟨U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}⟩`
}

/** Returns HTML for a template. Quote all attributes. */
export function html(strings: TemplateStringsArray, ...contents: readonly Content[]): Markup {
  let text = strings[0] ?? ''
  for (const [at, content] of contents.entries()) text += write(content) + (strings[at + 1] ?? '')
  return new Markup(text)
}

/** Escapes text but keeps its invisible characters, for a form field whose value must survive a round trip. */
export function exact(text: string): Markup {
  return new Markup(escaped(text))
}

/** Marks a constant, such as the style sheet, as safe HTML without escaping it. */
export function trusted(text: string): Markup {
  return new Markup(text)
}

/**
 * Renders a timestamp in UTC, which the page's script converts to local time. Pass `seconds` for events that can occur
 * more than once a minute.
 */
export function moment(ms: number, precision: 'minutes' | 'seconds' = 'minutes'): Markup {
  const date = new Date(ms)
  if (Number.isNaN(date.getTime())) return html`an unknown time`
  const iso = date.toISOString()
  const length = precision === 'seconds' ? 19 : 16
  return html`<time datetime="${iso}" class="${precision}"
    >${iso.slice(0, length).replace('T', ' ')} UTC</time
  >`
}

/** Renders a table cell. Narrow screens show the label beside the content, and hide empty cells. */
export function cell(label: string, content: Content): Markup {
  if (content === undefined || content === false || content === '') {
    return html`<td class="none">–</td>`
  }
  return html`<td data-label="${label}">${content}</td>`
}

/** Returns the hidden fields of a form. */
export function hidden(fields: Readonly<Record<string, string | number>>): Content {
  return Object.entries(fields).map(
    ([name, value]) => html`<input type="hidden" name="${name}" value="${exact(String(value))}" />`,
  )
}

function write(content: Content): string {
  if (content === undefined || content === false) return ''
  if (content instanceof Markup) return content.text
  if (typeof content === 'object') return content.map(write).join('')
  return escaped(visible(String(content)))
}

function escaped(text: string): string {
  return text.replace(unsafe, (character) => entities[character] ?? '')
}

/** Returns a table with a row of plain headings. */
export function table(headings: readonly string[], rows: Content): Markup {
  return html`<table>
    <thead>
      <tr>
        ${headings.map((heading) => html`<th>${heading}</th>`)}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}
