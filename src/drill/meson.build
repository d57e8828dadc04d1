# Sources of stead-drill; the program itself is made in bin/.
