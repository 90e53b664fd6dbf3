/** What the handlers of the dashboard's forms get and return. */

/** Returns a field of the form. Throws if it is missing. */
export type Field = (name: string) => string

/** What the page's script does after a change: it goes to another page, or stays and says what has happened. */
export type Outcome =
  | { readonly next: string }
  | {
      readonly message: string
      readonly link?: { readonly href: string; readonly words: string }
    }
