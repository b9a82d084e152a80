;; The loop of SQL's length(), for 8 bytes at a time. `fast-length.ts` copies this code into SQLite's `lengthFunc`, whose variables have
;; the same indexes. $at and $start both point to the text at first, and their difference is the number of characters in the end.
;;
;; SQLite counts every byte before the first zero, except for a continuation byte (10xxxxxx) after a byte that is not ASCII. That rule also
;; covers invalid UTF-8. The search for the zero works like strlen in `libc.wat`.
(module
  (memory 1)

  (func (param i32 i32) (param $at i32)
    (local i32) (local $start i32) (local $word i64) (local $ones i64) (local $found i64) (local $high i64) (local $carry i64)
    (local.set $ones (i64.shl (i64.const 0x0101010101010101) (i64.extend_i32_u (i32.shl (local.get $at) (i32.const 3)))))
    (local.set $at (i32.and (local.get $at) (i32.const -8)))
    (loop $words
      (local.set $word (i64.load (local.get $at)))
      (i64.sub (local.get $word) (local.get $ones))
      (i64.and (i64.xor (local.get $word) (i64.const -1)))
      (local.set $found (i64.and (i64.const 0x8080808080808080)))
      ;; The top bits of the bytes from the start of the text on.
      (local.set $high (i64.and (local.get $word) (i64.shl (local.get $ones) (i64.const 7))))
      (if (i64.ne (local.get $high) (i64.const 0))
        (then
          ;; Continuation bytes, after a byte that is not ASCII, before the zero.
          (i64.and (local.get $high) (i64.xor (i64.shl (local.get $word) (i64.const 1)) (i64.const -1)))
          (i64.and (i64.or (i64.shl (local.get $high) (i64.const 8)) (local.get $carry)))
          (i64.and (i64.xor (local.get $found) (i64.sub (local.get $found) (i64.const 1))))
          (i32.wrap_i64 (i64.popcnt))
          (local.set $start (i32.add (local.get $start)))))
      (if (i64.eqz (local.get $found))
        (then
          (local.set $carry (i64.shr_u (local.get $high) (i64.const 56)))
          (local.set $at (i32.add (local.get $at) (i32.const 8)))
          (local.set $ones (i64.const 0x0101010101010101))
          (br $words))))
    (local.set $at (i32.add (local.get $at) (i32.shr_u (i32.wrap_i64 (i64.ctz (local.get $found))) (i32.const 3))))))
