;; Distances of vectors. SQLite calls these functions without a step through JavaScript, and reads nothing out of its memory.
;; The loops make no calls, because Bun's ahead-of-time compiler doesn't inline them. Each round takes two numbers of each vector as
;; doubles, whose sums lose nothing that matters, and a 0 follows the last number.
;; `npm run build` compiles this file to `distances-wasm.ts`.
(module
  (import "sqlite" "memory" (memory 0))
  (import "sqlite" "sqlite3_value_type" (func $type (param $value i32) (result i32)))
  (import "sqlite" "sqlite3_value_blob" (func $blob (param $value i32) (result i32)))
  (import "sqlite" "sqlite3_value_bytes" (func $bytes (param $value i32) (result i32)))
  (import "sqlite" "sqlite3_get_auxdata" (func $kept (param $context i32) (param $argument i32) (result i32)))
  (import "sqlite" "sqlite3_result_int" (func $returnInteger (param $context i32) (param $integer i32)))
  (import "sqlite" "sqlite3_result_double" (func $return (param $context i32) (param $distance f64)))
  ;; Reads a vector that is no BLOB. Returns the place of its number of bytes, which the bytes follow; 0: it is none.
  (import "vector" "read" (func $read (param $context i32) (param $argument i32) (param $value i32) (result i32)))
  ;; The same function in JavaScript, for other formats and for arguments that have no distance.
  (import "vector" "call" (func $general (param $context i32) (param $count i32) (param $values i32)))

  ;; Returns the place of a vector's bytes, and their number.
  (func $vector (param $context i32) (param $argument i32) (param $value i32) (result i32 i32)
    (local $place i32)
    (if (i32.eq (call $type (local.get $value)) (i32.const 4))
      (then (return (call $blob (local.get $value)) (call $bytes (local.get $value)))))
    ;; SQLite keeps what was made of a constant.
    (local.set $place (call $kept (local.get $context) (local.get $argument)))
    (if (i32.eqz (local.get $place))
      (then (local.set $place (call $read (local.get $context) (local.get $argument) (local.get $value)))))
    (if (i32.eqz (local.get $place)) (then (return (i32.const 0) (i32.const 0))))
    (i32.add (local.get $place) (i32.const 4))
    (i32.load (local.get $place)))

  ;; Returns the places of two vectors and the bytes of each; three zeros unless they are 32-bit floats of one length.
  (func $vectors (param $context i32) (param $count i32) (param $values i32) (result i32 i32 i32)
    (local $a i32) (local $b i32) (local $length i32) (local $lengthB i32)
    (if (i32.ne (local.get $count) (i32.const 2)) (then (return (i32.const 0) (i32.const 0) (i32.const 0))))
    (call $vector (local.get $context) (i32.const 0) (i32.load (local.get $values)))
    (local.set $length)
    (local.set $a)
    (call $vector (local.get $context) (i32.const 1) (i32.load offset=4 (local.get $values)))
    (local.set $lengthB)
    (local.set $b)
    ;; 1 to 65,536 numbers of 4 bytes: a statement has to stop soon once it is told to.
    (if (i32.or
          (i32.gt_u (i32.sub (local.get $length) (i32.const 1)) (i32.const 0x3ffff))
          (i32.or
            (i32.ne (local.get $length) (local.get $lengthB))
            (i32.and (local.get $length) (i32.const 3))))
      (then (return (i32.const 0) (i32.const 0) (i32.const 0))))
    (local.get $a)
    (local.get $b)
    (local.get $length))

  (func $total (param $sum v128) (result f64)
    (f64.add (f64x2.extract_lane 0 (local.get $sum)) (f64x2.extract_lane 1 (local.get $sum))))

  (func $finish (param $context i32) (param $values i32) (param $distance f64)
    (if (f64.lt (local.get $distance) (f64.const inf))
      (then (call $return (local.get $context) (local.get $distance)))
      (else (call $general (local.get $context) (i32.const 2) (local.get $values)))))

  (func (export "l2") (param $context i32) (param $count i32) (param $values i32)
    (local $a i32) (local $b i32) (local $rest i32) (local $x v128) (local $y v128) (local $difference v128) (local $sum v128)
    (call $vectors (local.get $context) (local.get $count) (local.get $values))
    (local.set $rest) (local.set $b) (local.set $a)
    (if (i32.eqz (local.get $rest)) (then (return (call $general (local.get $context) (local.get $count) (local.get $values)))))
    (loop $more
      (if (i32.eq (local.get $rest) (i32.const 4))
        (then (local.set $x (v128.load32_zero (local.get $a))) (local.set $y (v128.load32_zero (local.get $b))))
        (else (local.set $x (v128.load64_zero (local.get $a))) (local.set $y (v128.load64_zero (local.get $b)))))
      (local.set $difference (f64x2.sub (f64x2.promote_low_f32x4 (local.get $x)) (f64x2.promote_low_f32x4 (local.get $y))))
      (local.set $sum (f64x2.add (local.get $sum) (f64x2.mul (local.get $difference) (local.get $difference))))
      (local.set $a (i32.add (local.get $a) (i32.const 8)))
      (local.set $b (i32.add (local.get $b) (i32.const 8)))
      (br_if $more (i32.gt_s (local.tee $rest (i32.sub (local.get $rest) (i32.const 8))) (i32.const 0))))
    (call $finish (local.get $context) (local.get $values) (f64.sqrt (call $total (local.get $sum)))))

  (func (export "cosine") (param $context i32) (param $count i32) (param $values i32)
    (local $a i32) (local $b i32) (local $rest i32) (local $x v128) (local $y v128)
    (local $product v128) (local $squareX v128) (local $squareY v128) (local $squares f64)
    (call $vectors (local.get $context) (local.get $count) (local.get $values))
    (local.set $rest) (local.set $b) (local.set $a)
    (if (i32.eqz (local.get $rest)) (then (return (call $general (local.get $context) (local.get $count) (local.get $values)))))
    (loop $more
      (if (i32.eq (local.get $rest) (i32.const 4))
        (then (local.set $x (v128.load32_zero (local.get $a))) (local.set $y (v128.load32_zero (local.get $b))))
        (else (local.set $x (v128.load64_zero (local.get $a))) (local.set $y (v128.load64_zero (local.get $b)))))
      (local.set $x (f64x2.promote_low_f32x4 (local.get $x)))
      (local.set $y (f64x2.promote_low_f32x4 (local.get $y)))
      (local.set $product (f64x2.add (local.get $product) (f64x2.mul (local.get $x) (local.get $y))))
      (local.set $squareX (f64x2.add (local.get $squareX) (f64x2.mul (local.get $x) (local.get $x))))
      (local.set $squareY (f64x2.add (local.get $squareY) (f64x2.mul (local.get $y) (local.get $y))))
      (local.set $a (i32.add (local.get $a) (i32.const 8)))
      (local.set $b (i32.add (local.get $b) (i32.const 8)))
      (br_if $more (i32.gt_s (local.tee $rest (i32.sub (local.get $rest) (i32.const 8))) (i32.const 0))))
    (local.set $squares (f64.mul (call $total (local.get $squareX)) (call $total (local.get $squareY))))
    (call $finish
      (local.get $context)
      (local.get $values)
      ;; Rounding must not make it negative.
      (f64.max
        (f64.const 0)
        (f64.sub (f64.const 1) (f64.div (call $total (local.get $product)) (f64.sqrt (local.get $squares)))))))

  ;; Returns whether the vector of a code may be within a query's limit. `codes.ts` has the layout of both.
  (func (export "may_be_near") (param $context i32) (param $count i32) (param $values i32)
    (local $code i32) (local $query i32) (local $length i32) (local $at i32) (local $numbers i32)
    (local $levels v128) (local $mask v128) (local $sum v128) (local $estimate f64) (local $needed f64) (local $limit f64) (local $a f64) (local $b f64)
    (local.set $code (call $blob (i32.load (local.get $values))))
    (local.set $length (i32.sub (call $bytes (i32.load (local.get $values))) (i32.const 20)))
    (local.set $query (call $blob (i32.load offset=4 (local.get $values))))
    (if (i32.or
          (i32.or (i32.gt_u (i32.sub (local.get $length) (i32.const 1)) (i32.const 1023)) (i32.and (local.get $length) (i32.const 15)))
          (i32.ne (call $bytes (i32.load offset=4 (local.get $values))) (i32.add (i32.shl (local.get $length) (i32.const 2)) (i32.const 32))))
      (then (return)))
    (local.set $mask (i16x8.splat (i32.const 15)))
    (loop $more
      (local.set $levels (v128.load offset=20 (i32.add (local.get $code) (local.get $at))))
      (local.set $numbers (i32.add (local.get $query) (i32.shl (local.get $at) (i32.const 2))))
      (local.set $sum (i32x4.add (local.get $sum) (i32x4.add
        (i32x4.add
          (i32x4.dot_i16x8_s (v128.and (local.get $levels) (local.get $mask)) (v128.load offset=32 (local.get $numbers)))
          (i32x4.dot_i16x8_s (v128.and (i16x8.shr_u (local.get $levels) (i32.const 4)) (local.get $mask)) (v128.load offset=48 (local.get $numbers))))
        (i32x4.add
          (i32x4.dot_i16x8_s (v128.and (i16x8.shr_u (local.get $levels) (i32.const 8)) (local.get $mask)) (v128.load offset=64 (local.get $numbers)))
          (i32x4.dot_i16x8_s (i16x8.shr_u (local.get $levels) (i32.const 12)) (v128.load offset=80 (local.get $numbers)))))))
      (br_if $more (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $length))))
    (local.set $sum (i32x4.add (local.get $sum) (i8x16.shuffle 8 9 10 11 12 13 14 15 0 1 2 3 4 5 6 7 (local.get $sum) (local.get $sum))))
    (local.set $estimate (f64.mul
      (f64.sub (call $total (f64x2.convert_low_i32x4_s (local.get $sum))) (f64.load offset=16 (local.get $query)))
      (f64.promote_f32 (f32.load offset=12 (local.get $code)))))
    ;; The cosine at which the distance is the limit. For L2 it follows from the two norms by the law of cosines.
    (local.set $limit (f64.load (local.get $query)))
    (local.set $a (f64.load offset=4 (local.get $code)))
    (local.set $b (f64.load offset=8 (local.get $query)))
    (local.set $needed
      (if (result f64) (i32.load8_u offset=24 (local.get $query))
        (then (f64.div
          (f64.sub (f64.add (f64.mul (local.get $a) (local.get $a)) (f64.mul (local.get $b) (local.get $b))) (f64.mul (local.get $limit) (local.get $limit)))
          (f64.mul (f64.add (local.get $a) (local.get $a)) (local.get $b))))
        (else (f64.sub (f64.const 1) (local.get $limit)))))
    ;; The estimate may be too low by 3.5 standard errors, which shrink as the cosine nears 1, and by the rounding of the query.
    (local.set $a (f64.min (f64.const 1) (f64.max (f64.const 0) (local.get $needed))))
    (local.set $b (f64.mul
      (f64.mul (f64.const 3.5) (f64.promote_f32 (f32.load offset=16 (local.get $code))))
      (f64.sqrt (f64.sub (f64.const 1) (f64.mul (local.get $a) (local.get $a))))))
    (call $returnInteger (local.get $context)
      (i32.eqz (f64.lt (f64.add (f64.add (local.get $estimate) (local.get $b)) (f64.const 1e-4)) (local.get $needed))))))
