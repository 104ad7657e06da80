// Line icons on a grid of 24 by 24. An icon is decoration: the text beside it, or its button's label, has the meaning.

const ring = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`
const box = (x: number, y: number, width: number, height: number) =>
  `M${x + 2} ${y}h${width - 4}q2 0 2 2v${height - 4}q0 2-2 2h${4 - width}q-2 0-2-2v${4 - height}q0-2 2-2z`
const CIRCLE = ring(12, 12, 9)

const PATHS = {
  overview: box(3.5, 3.5, 7, 9) + box(13.5, 3.5, 7, 5) + box(13.5, 11.5, 7, 9) + box(3.5, 15.5, 7, 5),
  topic: 'M12 3.5 21 8l-9 4.5L3 8zM3 12.2l9 4.5 9-4.5M3 16.4l9 4.5 9-4.5',
  schema: 'M9 4C4 4 8 12 3.5 12 8 12 4 20 9 20M15 4c5 0 1 8 5.5 8-4.5 0-.5 8-5.5 8',
  queue: 'M3 13.5 6 5h12l3 8.5V19H3zM3 13.5h5.5l1 2.5h5l1-2.5H21',
  group: `${ring(9, 8, 3.5)}M2.5 20c0-7.5 13-7.5 13 0M16 4.7c3.5 1 3.5 5.6 0 6.6M18.5 15q3 1.5 3 5`,
  broker: `${box(3, 4, 18, 7) + box(3, 13, 18, 7)}M7 7.5h.01M7 16.5h.01`,
  instance: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  plug: 'M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4',
  move: 'M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4',
  user: `${ring(12, 8, 4)}M4.5 20.5c0-8 15-8 15 0`,
  key: `${ring(8, 15.5, 4.5)}M11.3 12.2 20 3.5M16.5 7l3 3`,
  shield: 'M12 3l7.5 3v6c0 4.5-3.5 7.5-7.5 9-4-1.5-7.5-4.5-7.5-9V6zM9 12l2.2 2.2L15 10',
  gauge: 'M5 19a9 9 0 1 1 14 0M12 14l4-5',
  audit: `${box(5, 3, 14, 18)}M9 8h6M9 12h6M9 16h3`,
  project: 'M3 7q0-2 2-2h4l2 2.5h8q2 0 2 2V17q0 2-2 2H5q-2 0-2-2z',
  message: `${box(3, 5, 18, 14)}M3.5 7.5 12 13l8.5-5.5`,
  lock: `${box(5, 11, 14, 10)}M8 11V7a4 4 0 0 1 8 0v4`,
  clock: `${CIRCLE}M12 7v5l3 2`,
  chart: 'M3 12h4l3-7 4 14 3-7h4',
  settings: `M4 7h8M17 7h3M4 17h3M12 17h8${ring(14.5, 7, 2.5)}${ring(9.5, 17, 2.5)}`,
  search: `${ring(11, 11, 6.5)}M16 16l4.5 4.5`,
  filter: 'M4 5h16l-6 7.5V19l-4-2v-4.5z',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6 6 18',
  check: 'M5 12.5l4.5 4.5L19 7',
  edit: 'M4 20l1-4.5L16.5 4 20 7.5 8.5 19zM14 6.5l3.5 3.5',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5',
  copy: `${box(9, 9, 11, 11)}M5 15q-1 0-1-2V6q0-2 2-2h7q2 0 2 1`,
  send: 'M21 3 3 10l7.5 3.5L14 21zM21 3 10.5 13.5',
  download: 'M12 4v11M7.5 10.5 12 15l4.5-4.5M4 16v4h16v-4',
  upload: 'M12 15V4M7.5 8.5 12 4l4.5 4.5M4 16v4h16v-4',
  refresh: 'M20 12a8 8 0 1 1-2.5-5.8L20 8.5M20 3.5v5h-5',
  undo: 'M4 12a8 8 0 1 0 2.5-5.8L4 8.5M4 3.5v5h5',
  play: 'M7 4.5 19 12 7 19.5z',
  pause: 'M8.5 5v14M15.5 5v14',
  more: ring(5, 12, 1) + ring(12, 12, 1) + ring(19, 12, 1),
  menu: 'M4 6h16M4 12h16M4 18h16',
  left: 'M14.5 6l-6 6 6 6',
  right: 'M9.5 6l6 6-6 6',
  up: 'M6 14.5l6-6 6 6',
  down: 'M6 9.5l6 6 6-6',
  select: 'M8 9l4-4 4 4M8 15l4 4 4-4',
  info: `${CIRCLE}M12 11v5M12 8h.01`,
  success: `${CIRCLE}M8.5 12.3l2.5 2.5 4.5-5`,
  warning: 'M12 3.5 21.5 20h-19zM12 10v4M12 17h.01',
  danger: `${CIRCLE}M12 7.5v5M12 16h.01`,
  light: `${ring(12, 12, 4)}M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.4 1.4M19 19l-1.4-1.4M5 19l1.4-1.4M19 5l-1.4 1.4`,
  dark: 'M20 14.5A8.5 8.5 0 1 1 9.5 4 7.5 7.5 0 0 0 20 14.5z',
  system: `${box(3, 4, 18, 12)}M8 20h8M12 16v4`,
  logout: 'M10 4H5v16h5M10 12h10M16 8l4 4-4 4',
}

export type IconName = keyof typeof PATHS

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M9 22V10.5l7 8 7-8V22" />
    </svg>
  )
}
