// Values that outlive a tab. A browser can refuse storage; the console then works until the page is reloaded.

/** Two clusters behind one proxy share an origin, and differ in the path. */
export const storageKey = (name: string): string => `milena:${location.pathname}:${name}`

export function readStored(name: string): string | null {
  try {
    return localStorage.getItem(storageKey(name))
  } catch (error) {
    if (error instanceof DOMException) return null
    throw error
  }
}

export function writeStored(name: string, value: string | null): void {
  try {
    if (value === null) localStorage.removeItem(storageKey(name))
    else localStorage.setItem(storageKey(name), value)
  } catch (error) {
    if (!(error instanceof DOMException)) throw error
  }
}
